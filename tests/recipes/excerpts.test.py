#!/usr/bin/env python3
"""Each recipe can cut and adapt the text that it takes from a page, also a recipe of `make long`.

pages.test.py checks that the blocks exist. This test checks the lines and words within them.
It needs no build.
"""
import pathlib
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "house"))
import excerpts  # noqa: E402
import tap  # noqa: E402

PAGE = "# Guide\n```\nstop a\nstart a\n```\n"
BEGINNING = 'from guide import GUIDE\ndef step(host):\n    text = GUIDE.block("stop")\n    '
FITTING = 'stop, *rest = replaced(text, " a", host.name).splitlines(); rest[0].split("start")'
OUTDATED = {
    "a missing block": 'GUIDE.block("restart")',
    "a missing word": 'host.run(replaced(replaced(text, " a", host.name), " b", ""))',
    "a missing separator": 'text.partition(" && ")',
    "a missing output": "GUIDE.outputs[0]",
    "a missing line": "stop, move, start = text.splitlines()",
    "an added line": "stop, = text.splitlines()",
    "another order": 'replaced(text.splitlines()[-1], "stop", "kill")',
}


def problems_of(line):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        (folder / "guide.md").write_text(PAGE)
        (folder / "guide.py").write_text(f'GUIDE = Page("{folder}/guide.md")')
        (folder / "recipe.py").write_text(BEGINNING + line)
        return excerpts.read(folder / "recipe.py").problems


suite = tap.Suite()
suite.check("a recipe that fits its page has no problem", not problems_of(FITTING))
for what, outdated in OUTDATED.items():
    suite.check(f"{what} is found", len(problems_of(outdated)) == 1)
for recipes in (HERE, HERE.parent / "hosts"):
    problems = [one for path in sorted(recipes.glob("*.py"))
                for one in excerpts.read(path).problems]
    suite.check(f"tests/{recipes.name} fits the pages", not problems,
                "\n".join([*problems, "Change the recipe with the page."]))
sys.exit(suite.finish())
