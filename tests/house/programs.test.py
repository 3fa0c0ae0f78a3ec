#!/usr/bin/env python3
"""A C test that is linked into a shared program exports only its main(), so it cannot affect other
tests."""
# build: plain
# needs: test_programs
import json
import os
import pathlib
import re
import subprocess
import sys

import tap

BUILD = pathlib.Path(os.environ["TN_BUILD_DIR"])


def symbols_in(folder):
    """The symbols of the tests whose objects are in folders with this ending, except main()."""
    objects = [found[1] for entry in json.loads((BUILD / "compile_commands.json").read_text())
               if (found := re.search(rf"-o (\S+{folder}/\S+_test\.c\.o)", entry["command"]))]
    lines = subprocess.check_output(["nm", "-g", "--defined-only", "-A", *objects], cwd=BUILD,
                                    text=True).splitlines()
    return [line for line in lines if not line.endswith("_test_main")]


suite = tap.Suite()
shared = symbols_in("_tests.dir")
suite.check("tests_that_share_a_program_replace_no_function", not shared,
            "\n".join(["add these tests to tests_alone in tests/CMakeLists.txt:", *shared]))
suite.check("a_replaced_function_is_seen",
            any(line.endswith(" T malloc") for line in symbols_in("_alone.dir")))
sys.exit(suite.finish())
