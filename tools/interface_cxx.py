"""The public declarations of a C++ header, as lines of text. For interface.py.

The C++ headers are compiled into each program, so they have no binary interface, and only their
declarations count. This reader knows as much C++ as those headers use.
"""
import re
from typing import Iterator

NO_CODE = re.compile(r'/\*.*?\*/|//[^\n]*|^#[^\n]*|"(?:[^"\\]|\\.)*"|\'(?:[^\'\\]|\\.)\'',
                     re.DOTALL | re.MULTILINE)
SCOPE = re.compile(r"(?:template <.*> )?(namespace|class|struct) (?:\[\[\w+\]\] )?(\w+)(?: : .*)?")
ACCESS = re.compile(r"(public|protected|private): ?")
INITIALIZERS = re.compile(r" : \w+[({].*")


def statements_of(code: str) -> Iterator[tuple[str, str]]:
    """Each statement of one scope: its head on one line, and the text between its braces."""
    start = body_start = parentheses = braces = 0
    for mark in re.finditer(r"[(){};]", code):
        parentheses += (mark[0] == "(") - (mark[0] == ")")
        if parentheses > 0:
            continue
        if mark[0] == "{" and braces == 0:
            body_start = mark.start()
        braces += (mark[0] == "{") - (mark[0] == "}")
        if mark[0] in "};" and braces == 0:
            head_end = body_start if mark[0] == "}" else mark.start()
            yield " ".join(code[start:head_end].split()), code[head_end + 1:mark.start()]
            start = mark.end()


def declarations_in(code: str, scope: str, is_public: bool) -> Iterator[str]:
    for head, body in statements_of(code):
        if access := ACCESS.match(head):
            is_public, head = access[1] != "private", head[access.end():]
        inner = SCOPE.fullmatch(head)
        if not is_public or not head or (inner and inner[2] == "detail"):
            continue
        if inner is None or inner[1] != "namespace":
            yield f"{scope} {head if inner else INITIALIZERS.sub('', head)}"
        if inner:
            yield from declarations_in(body, f"{scope}{inner[2]}::", inner[1] != "class")


def declarations_of(header: str) -> list[str]:
    """Each line begins with the scope. The namespace `detail` is left out."""
    code = NO_CODE.sub(lambda found: found[0] if re.fullmatch(r'"\w*"', found[0]) else "", header)
    return list(declarations_in(code, "", True))
