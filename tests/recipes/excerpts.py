"""Computes what a recipe cuts out of the pages, without running the recipe.

It follows the assignments of a source file in their order. It evaluates each expression that is
made of literals, pages, replaced(), indexes and methods of strings. Any other expression has the
value UNKNOWN. A replacement by an unknown text must find its place, and changes nothing.
"""
import ast
import functools

import pages

UNKNOWN = object()
FUNCTIONS = {"page": pages.page, "Page": pages.Page, "replaced": pages.replaced}
# These fail silently if the text lacks their first argument.
SEARCHES = {"partition", "rpartition", "removeprefix", "removesuffix", "split", "replace"}


class Reader(ast.NodeVisitor):
    """Each visit of an expression returns its value."""

    def __init__(self, path):
        self.path = path
        self.names = {}
        self.problems = []
        self.visit(ast.parse(path.read_text()))

    def visit(self, node):
        try:
            return super().visit(node)
        except (LookupError, OSError) as error:
            self.problems.append(f"{self.path}:{node.lineno}: {error}")
            return UNKNOWN

    def generic_visit(self, node):
        super().generic_visit(node)
        return UNKNOWN

    def visit_ImportFrom(self, node):
        folders = self.path.parent, pages.SOURCE / "tests/recipes"
        for path in (folder / f"{node.module}.py" for folder in folders):
            if path.exists():
                self.names.update({one.asname or one.name: read(path).names.get(one.name, UNKNOWN)
                                   for one in node.names})

    def visit_FunctionDef(self, node):
        outer = dict(self.names)
        self.generic_visit(node)
        self.names = outer
        return UNKNOWN

    visit_Lambda = visit_FunctionDef

    def visit_arg(self, node):
        self.names[node.arg] = UNKNOWN

    def visit_Assign(self, node):
        value = self.visit(node.value)
        for target in node.targets:
            self.assign(target, value)

    def assign(self, target, value):
        self.visit(target)
        if isinstance(target, ast.Name):
            self.names[target.id] = value
        elif isinstance(target, ast.Starred):
            self.assign(target.value, value)
        elif isinstance(target, ast.Tuple) and value is not UNKNOWN:
            parts, surplus = list(value), len(value) - len(target.elts)
            for at, one in enumerate(target.elts):
                if isinstance(one, ast.Starred) and surplus >= -1:
                    parts[at:at + surplus + 1] = [parts[at:at + surplus + 1]]
            if len(parts) != len(target.elts):
                raise LookupError(f"{ast.unparse(target)} gets {len(value)} parts: {value}")
            for one, part in zip(target.elts, parts):
                self.assign(one, part)

    def visit_Name(self, node):
        if isinstance(node.ctx, ast.Store):
            self.names[node.id] = UNKNOWN
        return self.names.get(node.id, UNKNOWN)

    def visit_Constant(self, node):
        return node.value

    def visit_UnaryOp(self, node):
        value = self.visit(node.operand)
        return -value if isinstance(node.op, ast.USub) and isinstance(value, int) else UNKNOWN

    def visit_Tuple(self, node):
        values = tuple(map(self.visit, node.elts))
        return UNKNOWN if UNKNOWN in values else values

    def visit_Slice(self, node):
        bounds = [one and self.visit(one) for one in (node.lower, node.upper, node.step)]
        return UNKNOWN if UNKNOWN in bounds else slice(*bounds)

    def visit_Subscript(self, node):
        value, index = self.visit(node.value), self.visit(node.slice)
        is_known = isinstance(value, (str, list, tuple)) and index is not UNKNOWN
        return value[index] if is_known else UNKNOWN

    def visit_Attribute(self, node):
        owner = self.visit(node.value)
        return getattr(owner, node.attr) if isinstance(owner, (str, pages.Page)) else UNKNOWN

    def visit_Call(self, node):
        name = getattr(node.func, "attr", None) or getattr(node.func, "id", None)
        function = FUNCTIONS.get(name) or self.visit(node.func)
        arguments = [self.visit(one) for one in node.args + node.keywords]
        if not callable(function):
            return UNKNOWN
        if name in ("replaced", "replace") and arguments[-1] is UNKNOWN:
            arguments[-1] = arguments[-2]
        if UNKNOWN in arguments:
            return UNKNOWN
        if name in SEARCHES and arguments:
            pages.replaced(function.__self__, arguments[0], "")
        return function(*arguments)


@functools.cache
def read(path):
    return Reader(path)
