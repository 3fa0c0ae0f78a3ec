#!/usr/bin/env python3
"""The recipes and the pages agree, also the recipes that do not run in `make test`.

Each command that a recipe takes from a page stands there. Each block of code, each heading and each
paragraph with a bold title has a recipe, or is listed here with the reason why it has none.
"""
import ast
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "house"))
import pages  # noqa: E402
import tap  # noqa: E402

PAGES = {"README": pages.README, "OPERATIONS": pages.OPERATIONS,
         "COMPATIBILITY": pages.COMPATIBILITY, "PYTHON": pages.PYTHON,
         "KUBERNETES": pages.KUBERNETES, "FROM_ETCD": pages.FROM_ETCD,
         "RECOVERY": pages.RECOVERY, "WITNESS": pages.WITNESS}
BLOCKS_WITHOUT_RECIPE = {
    "README": ["make run", "tenured --lease 1s"],  # one machine: readme.test.py
    "OPERATIONS": [
        "make install", "make deb",  # tests/install
        '"method":"DeleteRange"',  # a line of the audit log, and no command
    ],
    "COMPATIBILITY": [],
    "PYTHON": [],
    "KUBERNETES": [  # make kubernetes; the commands of tenure are those of operations.md
        "micromamba", "for i in 1 2 3", "openssl genrsa", "alias k=", "--keys-only", "ETCD_WATCH",
        "external:", "imageTag", "--etcd-cafile", "tenure backup",
    ],
    "FROM_ETCD": [],
    "RECOVERY": [],
    "WITNESS": [],
}
TITLES_WITHOUT_RECIPE = {
    "README": [
        "Try it", "Install it",  # readme.test.py, tests/install
        "Play with Paxos",  # make playground
        "Speed", "Limits", "Documentation", "Licence",  # no procedure
    ],
    "OPERATIONS": [
        "Install",  # tests/install
        "Free space",  # tests/cluster/health.test.py
        "A rolling upgrade",  # make upgrade
        '"Written by a later version"',  # tests/cluster/later_version.test.py
    ],
    "COMPATIBILITY": [
        "Certificates as users",  # tests/cluster/certificate_users.test.py
        "What is served", "Differences", "Limits", "Hostile clients",  # no procedure
    ],
    "PYTHON": [  # tests/cluster/python.test.py
        "A lost lock", "A server that is stopped", "TLS",
        "Threads, signals and fork()",  # tests/cluster/python_client.test.py
    ],
    "KUBERNETES": [  # as above
        "Try it on one machine", "Start the store", "Start the API server", "Use it",
        "On three machines", "The store", "With kubeadm", "Without kubeadm", "Backups",
        "kubeadm can also run `tenured` as its own etcd pods", "From etcd to tenure",
    ],
    "FROM_ETCD": ["Before you switch"],  # no procedure
    "RECOVERY": [
        "Never delete a data directory during an outage",  # no procedure
        "A single server without a backup",  # no command; its warning: log_levels.test.py
    ],
    "WITNESS": [
        "What you give up", "Limits",  # no procedure
        "Clients and monitors",  # tests/cluster/witness_clients.test.py
    ],
}


def texts_of_calls(page_name, method):
    """The texts with which the recipes call a method of a page."""
    for path in sorted(HERE.glob("*.py")):
        for call in ast.walk(ast.parse(path.read_text())):
            if isinstance(call, ast.Call) and ast.unparse(call.func) == f"{page_name}.{method}":
                yield from map(ast.literal_eval, call.args)


def look_up(method, texts, problems):
    found = []
    for text in texts:
        try:
            found.append(method(text))
        except LookupError as error:
            problems.append(str(error))
    return found


def main():
    suite = tap.Suite()
    for name, page in PAGES.items():
        problems = []
        blocks = look_up(page.block, [*texts_of_calls(name, "block"), *BLOCKS_WITHOUT_RECIPE[name]],
                         problems)
        look_up(page.inline, texts_of_calls(name, "inline"), problems)
        titles = [*texts_of_calls(name, "tests"), *TITLES_WITHOUT_RECIPE[name]]
        problems += [f"no title \"{title}\"" for title in titles if title not in page.titles]
        suite.check(f"{page.path} has what the recipes take from it", not problems,
                    "\n".join([*problems, "Change the recipe in tests/recipes with the page."]))
        untested = [block for block in page.blocks if block not in blocks]
        untested += [title for title in page.titles if title not in titles]
        suite.check(f"each procedure of {page.path} has a recipe", not untested,
                    "\n".join([*untested, "Add a step in tests/recipes, or a reason here."]))
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
