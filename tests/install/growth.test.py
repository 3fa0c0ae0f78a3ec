#!/usr/bin/env python3
"""Programs and libraries that were compiled with different struct sizes work together
(tenure/sizes.h).

growth/program.c runs as a program of afc5a8d9 against this library and against a future one, and as
a future program against this library. In the future headers each extensible struct has a new
field."""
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
FIRST = SOURCE / "tests/releases/afc5a8d9/interface.inc"
HEADERS = "".join(path.read_text() for path in SOURCE.glob("include/tenure/*.h"))
IDS = {name: number for number, name in re.findall(r"X\((\d+), (tn_\w+)\)", HEADERS)}
VERSION = re.search(r'TN_VERSION_TEXT "(.*)"', HEADERS)[1]
OF_CALLBACKS = {"tn_execution", "tn_proposal_result", "tn_read_result", "tn_leader_change",
                "tn_preparation"}
CONVERTING = ["common/node_base/sizes.c", "common/base/text.c", "paxos/lease/lease_sized.c",
              "paxos/log/log_sized.c", "node/entry/entry_sized.c", "node/entry/first_symbols.c"]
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


def old_program(folder):
    return {"a_program_of_afc5a8d9_works_with_this_library":
            (build_and_run(folder, f'-DINTERFACE="{FIRST}"', PROGRAM), r"\A0\.1\.0\n\Z")}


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
    names = [name for name in IDS if f"struct {name} {{" in FIRST.read_text()]
    (folder / "sizes.c").write_text(
        f'#include <stdio.h>\n#include "{FIRST}"\nsize_t tn__sizes_bytes(const void *, int);\n'
        "int main(void) {\n" +
        "".join(f'if (tn__sizes_bytes(0, {IDS[name]}) != sizeof(struct {name})) puts("{name}");\n'
                for name in names) + f'puts("{len(names)} sizes");}}\n')
    return {"a_later_library_knows_the_sizes_of_afc5a8d9":
            (said + build_and_run(folder, "sizes.c", *library), r"\A27 sizes\n\Z"),
            "a_later_library_stays_within_the_structs_of_afc5a8d9":
            (build_and_run(folder, f'-DINTERFACE="{FIRST}"', PROGRAM, *library), r"\A0\.1\.0\n\Z"),
            "a_later_flag_is_refused_for_a_program_of_afc5a8d9":
            (run(folder, "./program", LATER_FLAG="1"), "a flag sets an option that is later")}


def in_a_folder(trial):
    with tempfile.TemporaryDirectory() as folder:
        return trial(pathlib.Path(folder))


with concurrent.futures.ThreadPoolExecutor() as pool:
    for outcomes in pool.map(in_a_folder, (old_program, later_program, later_library)):
        for title, (output, pattern) in outcomes.items():
            suite.check(title, re.search(pattern, output), output)
sys.exit(suite.finish())
