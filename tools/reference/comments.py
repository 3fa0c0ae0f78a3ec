#!/usr/bin/env python3
"""Prints a public header with its plain comments as Doxygen's.

The first comment describes the file. A comment after a declaration, on its line, describes that
declaration. Any other comment describes the next declaration. Headings and the tables of sizes at
the end are left out.
"""
import pathlib
import re
import sys

COMMENT = re.compile(r"/\*(.*?)\*/", re.DOTALL)
INDENTED = re.compile(r"(?:^  .*\n)+", re.MULTILINE)


def escaped(text: str) -> str:
    """Escapes the text outside backticks, so that Doxygen finds no command, link or HTML in it."""
    parts = text.split("`")
    parts[::2] = [re.sub(r"([\\@#<>&%|]|::|--)", r"\\\1", part) for part in parts[::2]]
    return "`".join(parts)


def marked_up(body: str) -> str:
    """Indented lines are tables or pictures, and stay as they are."""
    text = re.sub(r"(?m)^ *\*( |$)", "", body.strip()) + "\n"
    blocks = [f"@verbatim\n{block}@endverbatim\n" for block in INDENTED.findall(text)]
    return "".join(escaped(prose) + block
                   for prose, block in zip(INDENTED.split(text), [*blocks, ""])).rstrip()


def converted(match: re.Match[str]) -> str:
    source, body = match.string, match[1]
    before = source[source.rfind("\n", 0, match.start()) + 1:match.start()]
    is_in_macro = source[match.end():source.find("\n", match.end())].endswith("\\")
    if body.startswith((" ----", " clang-format")) or is_in_macro or before.startswith("#e"):
        return match[0]
    if match.start() == 0:
        return f"/** @file\n{marked_up(body)}\n*/"
    return f"/**{'<' if before.strip() else ''} {marked_up(body)}\n*/"


def main() -> None:
    source = pathlib.Path(sys.argv[1]).read_text(encoding="utf-8")
    source = re.sub(r"(?s)/\* ---- Sizes.*?#undef TN_SIZES\n", "", source)
    sys.stdout.write(COMMENT.sub(converted, source))


if __name__ == "__main__":
    main()
