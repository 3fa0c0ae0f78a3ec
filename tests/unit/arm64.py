#!/usr/bin/env python3
"""Compiles the unit tests of the pure folders for arm64, and runs them under qemu-user.

Usage: arm64.py [PATTERN]

PATTERN selects tests as in tools/test.py. `make arm64` first fetches the tools and the libraries.
A test counts as pure if nothing that it includes belongs to the runtime.
"""
import os
import pathlib
import re
import signal
import subprocess
import sys

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "tools"))
import test as runner  # noqa: E402
from tidy import PLACES, PURE, SIMULATED  # noqa: E402

BUILD = SOURCE / "build" / "arm64"
LIBRARIES = SOURCE / "build/unpacked/arm64/usr/lib/aarch64-linux-gnu"
FOLDERS = (*PURE, *SIMULATED)  # the latter have the simulated disk and the checkers
OTHERS = "|".join(folder for folder in PLACES if folder not in FOLDERS)
OF_THE_RUNTIME = re.compile(
    rf"(?!common/node_os/memory\.h)({OTHERS})/|tenure/(tenure|node|group)\.h")
QEMU = f"qemu-aarch64 -L /usr/aarch64-linux-gnu -E LD_LIBRARY_PATH={LIBRARIES}"
TEST_SECONDS = 3600
RULES = f"""
cc = clang-22 --target=aarch64-linux-gnu
rule compile
  command = $cc -std=c23 -O1 -Wall -Wextra -Wconversion -DTN_SLOW_BUILD=1 $
    -DTN_SOURCE_DIR='"{SOURCE}"' -I{SOURCE}/include -I{SOURCE}/src -I{SOURCE}/tests $
    -MD -MF $out.d -c $in -o $out
  depfile = $out.d
rule archive
  command = rm -f $out && aarch64-linux-gnu-ar rcs $out $in
rule link
  command = $cc $in -o $out -L{LIBRARIES} -lcmocka -l:libhttp_parser.a -lm
"""


def is_pure(path, seen=()):
    for name in re.findall(r'^#include [<"](.+)[>"]', path.read_text(), re.MULTILINE):
        header = SOURCE / "tests" / name
        support = [one for one in (header, header.with_suffix(".c"))
                   if one.exists() and one not in seen]
        if OF_THE_RUNTIME.match(name) or not all(
                is_pure(one, (*seen, *support)) for one in support):
            return False
    return True


def compile_all(tests):
    shared = [path for folder in FOLDERS for path in sorted(SOURCE.glob(f"src/{folder}/**/*.c"))]
    shared += [SOURCE / f"src/common/{name}.c"
               for name in ("os/assert", "os/journal", "node_os/memory", "node_os/shortage")]
    shared += filter(is_pure, sorted(SOURCE.glob("tests/support/*.c")))
    objects = {path: f"{path.parent.name}/{path.stem}.o" for path in (*shared, *tests)}
    lines = [f"build {name}: compile {path}" for path, name in objects.items()]
    lines += [f"build shared.a: archive {' '.join(objects[path] for path in shared)}"]
    lines += [f"build {path.stem}: link {objects[path]} shared.a" for path in tests]
    BUILD.mkdir(parents=True, exist_ok=True)
    (BUILD / "build.ninja").write_text(RULES + "\n".join(lines) + "\n")
    return subprocess.call(["ninja", "-C", BUILD, "--quiet", "-j", str(os.cpu_count())]) == 0


def program(name, script):
    path = BUILD / f"{name}.sh"
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return runner.Program(name, path, timeout=TEST_SECONDS)


def main(pattern=""):
    tests = [path for path in sorted(SOURCE.glob("tests/unit/**/*_test.c"))
             if runner.selected(path.stem, pattern) and is_pure(path)]
    if not compile_all(tests):
        return 1
    programs = [program(path.stem, f"TN_SEEDS=5 exec {QEMU} {BUILD / path.stem}") for path in tests]
    if any(path.stem == "crc32c_test" for path in tests):
        # qemu logs the instructions that the program executes.
        programs.append(program("crc32c_instruction", f"""echo 1..1
            {QEMU} -d in_asm -D "$TMPDIR/code" {BUILD}/crc32c_test >/dev/null
            grep -qw crc32cx "$TMPDIR/code" || printf 'not '
            echo ok 1 - the_processor_computes_the_checksum"""))
    signal.signal(signal.SIGTERM, runner.interrupt)
    run = runner.Runner(SOURCE, BUILD)
    try:
        run.run_all(programs, os.cpu_count() or 1)
    except KeyboardInterrupt:
        run.stop()
        run.failed += 1
    print(f"{run.passed} passed, {run.failed} failed, {run.skipped} skipped")
    return 1 if run.failed or run.passed == 0 else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
