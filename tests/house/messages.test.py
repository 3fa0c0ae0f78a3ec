#!/usr/bin/env python3
"""No message of tenured or tenure asks for a program that the container image lacks.

A message says what is needed, such as the mode of a file, or names a command of `tenure`. It may
also name a program for the host, on which a mounted file lies.
"""
import pathlib
import re
import sys

import tap

SOURCE = pathlib.Path(__file__).resolve().parents[2]
NOT_IN_THE_IMAGE = ("sim", "cmd/sim")
# It prepares a machine with systemd, and fails in the image.
OF_SYSTEMD = "cmd/tenure/access/tool_setup"
# The names that are also words of English count only before an option or a path.
PROGRAMS = re.compile(
    r"\b(ch(mod|own|grp|attr)|openssl|systemctl|journalctl|timedatectl|sudo|mkdir|rmdir|mv|ls|df|rm"
    r"|cp|scp|ssh|lsof|fuser|fsck|findmnt|sysctl|curl|grep|tar)\b(?![-_/.:]\w)"
    r"|\b(?<!tenure )(mount|du|head|cat|stat|find|touch|install|ln|dd|ss|ps) (-[a-z]\b|/|%)")
TOKENS = re.compile(r"""/\*.*?\*/|^#include.*?$|'(?:\\.|[^'\\])'|((?:"(?:\\.|[^"\\])*"\s*)+)""",
                    re.DOTALL | re.MULTILINE)


def requests_in(code):
    """The texts of C code that name such a program. Adjacent literals are one text."""
    texts = [re.sub(r'"\s+"', "", text).replace("\\n", " ") for text in TOKENS.findall(code)]
    return [text.strip() for text in texts if PROGRAMS.search(text)
            and "under systemd" not in text and "chmod on the host" not in text]


suite = tap.Suite()
suite.check("the search finds a request that spans two literals, and none in a comment",
            len(requests_in('/* "ls" */ f(\'"\', "Run: mount "\n"-t proc", "its mount");')) == 1)
found = [f"{path.relative_to(SOURCE)}: {text}" for path in sorted(SOURCE.glob("src/**/*.[ch]"))
         if not str(path.relative_to(SOURCE / "src")).startswith((*NOT_IN_THE_IMAGE, OF_SYSTEMD))
         for text in requests_in(path.read_text())]
suite.check("no message asks for a program that the image lacks", not found, "\n".join(found))
sys.exit(suite.finish())
