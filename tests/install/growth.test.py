#!/usr/bin/env python3
"""Programs and libraries that were compiled with different struct sizes work together
(tenure/sizes.h).

growth/program.c runs as a program of the last release against this library and against a future
one, and as a future program against this library. In the future headers each extensible struct has
a new field."""
# build: plain
# needs: tenure_shared
import concurrent.futures
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import tap  # noqa: E402

SOURCE = pathlib.Path(__file__).resolve().parents[2]
LIBRARIES = pathlib.Path(os.environ.get("TN_BUILD_DIR", SOURCE / "build"), "lib")
PROGRAM = SOURCE / "tests/install/growth/program.c"
(RECORD,) = SOURCE.glob("tests/releases/*/interface.inc")
HEADERS = "".join(path.read_text() for path in SOURCE.glob("include/tenure/*.h"))
IDS = {name: number for number, name in re.findall(r"X\((\d+), (tn_\w+)\)", HEADERS)}
VERSION = re.search(r'TN_VERSION_TEXT "(.*)"', HEADERS)[1]
OF_CALLBACKS = {"tn_execution", "tn_proposal_result", "tn_read_result", "tn_leader_change",
                "tn_preparation"}
CONVERTING = ["common/node_base/sizes.c", "common/base/text.c", "paxos/lease/lease_sized.c",
              "paxos/log/log_sized.c", "node/entry/entry_sized.c"]
CXX_PROGRAM = """#include <cstdio>
#include <tenure/tenure.h>
int main() {
    auto *complete = &tn_log_options_complete;
    tn_log_options options{};
    options.later = 1;
    return std::puts(tn_strerror(complete(&options, nullptr, 0))) < 0;
}
"""
suite = tap.Suite()


def grown_headers(folder, names):
    """Copies the headers, adds a field to these structs, and returns the compiler's include
    flag."""
    shutil.copytree(SOURCE / "include", folder / "include")
    for path in folder.glob("include/tenure/*.h"):
        path.write_text(re.sub(rf"^(struct (?:{'|'.join(names)}) \{{.*?)^\}};",
                               r"\1    uint64_t later;\n};", path.read_text(),
                               flags=re.MULTILINE | re.DOTALL))
    return f"-I{folder}/include"


def run(folder, *command, **environment):
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False, env={**os.environ, **environment})
    return done.stdout + (f"status {done.returncode}\n" if done.returncode else "")


def build_and_run(folder, *words, compiler="cc"):
    return run(folder, compiler, *words, f"-L{LIBRARIES}", f"-Wl,-rpath,{LIBRARIES}", "-ltenure",
               "-o", "program") or run(folder, "./program")


def released_interface(folder):
    """Writes the headers of the last release, and returns the compiler's flags for them.

    A record may have inline functions as external ones, which pass NULL in place of the array of
    sizes that stands before them. The linker drops those that call other libraries."""
    parts = re.split(r"(?=static const struct tn_size )", RECORD.read_text())
    (folder / "released.h").write_text(parts[0] + "".join(
        part.replace("_sized(NULL,", f"_sized({re.search(r'(tn_[a-z_]+sizes)', part)[1]},")
        for part in parts[1:]))
    return f'-DINTERFACE="{folder}/released.h"', "-ffunction-sections", "-Wl,--gc-sections"


def old_program(folder):
    return {"a_program_of_the_last_release_works_with_this_library":
            (build_and_run(folder, *released_interface(folder), PROGRAM), rf"\A{VERSION}\n\Z")}


def later_program(folder):
    headers = grown_headers(folder, set(IDS) - OF_CALLBACKS)
    (folder / "program.cc").write_text(CXX_PROGRAM)
    return {"a_later_program_works_until_it_needs_a_later_field":
            (build_and_run(folder, headers, "-DLATER", PROGRAM), rf"\A{VERSION}\n\Z"),
            "the_address_of_a_function_passes_sizes_in_cxx":
            (build_and_run(folder, headers, "program.cc", compiler="c++"), "later version")}


def later_library(folder):
    said = run(folder, "cc", "-c", "-w", grown_headers(folder, IDS), f"-I{SOURCE}/src",
               PROGRAM.with_name("later_library.c"), *(SOURCE / "src" / c for c in CONVERTING))
    # The real library must call its own functions, and not those of these objects.
    (folder / "local.map").write_text("{ local: tn_*; };\n")
    library = [*folder.glob("*.o"), "-Wl,--version-script=local.map"]
    said += build_and_run(folder, *released_interface(folder), PROGRAM, *library)
    return {"a_later_library_stays_within_the_structs_of_the_last_release":
            (said, rf"\A{VERSION}\n\Z"),
            "a_later_flag_is_refused_for_a_program_of_the_last_release":
            (run(folder, "./program", LATER_FLAG="1"), "a flag sets an option that is later")}


def in_a_folder(trial):
    with tempfile.TemporaryDirectory() as folder:
        return trial(pathlib.Path(folder))


with concurrent.futures.ThreadPoolExecutor() as pool:
    for outcomes in pool.map(in_a_folder, (old_program, later_program, later_library)):
        for title, (output, pattern) in outcomes.items():
            suite.check(title, re.search(pattern, output), output)
sys.exit(suite.finish())
