#!/usr/bin/env python3
"""Each rule of tools/tidy.py is shown trees that break it, and must complain at the right line;
and a small tree that breaks none, of which it must not complain."""
import pathlib
import re
import subprocess
import sys
import tempfile

import tap

SOURCE = pathlib.Path(__file__).resolve().parent.parent.parent
TIDY = SOURCE / "tools" / "tidy.py"

RULE_NAMES = "P1 P2 P3 P4 P5 P6 A1 A2 A3 A4 L1 H1 H2 H3 T1 T2 T3 F1 F2 F3 F4 F5 M1"
GOOD = {
    "include/tenure/thing.h": "#include <stdint.h>\n#ifdef __cplusplus\nextern \"C\" {\n#endif\n"
                              "#define TN_EXPORT\nTN_EXPORT int tn_thing_size(void);\n"
                              "#ifdef __cplusplus\n}\n#endif\n",
    "src/common/base/text.h": "#include <stddef.h>\nsize_t tn__text_length(const char *text);\n",
    "src/common/base/text.c":
        "#include \"common/base/text.h\"\n#include <string.h>\n#include <stdio.h>\n"
                       "static const char *const names[] = {\"a\", \"b\"};\n"
                       "size_t tn__text_length(const char *text)\n{\n"
                       "    return strlen(text) + strlen(names[text[0] & 1]); /* strcpy(x) */\n}\n",
    "src/common/base/text_part.c": "int tn__part(void);\nint tn__part(void)\n{\n    return 1;\n}\n",
    "src/paxos/lease/lease.h": f"/* {RULE_NAMES} */\n#include \"common/base/text.h\"\n",
    "CMakeLists.txt": "set(TN_CLIENT_FOLDERS common/base client/http)\n"
                      "set(TN_NODE_FOLDERS common/base paxos/wire paxos/lease node/runtime)\n",
    "src/paxos/wire/codec.h": "#include \"common/base/text.h\"\n",
    "src/paxos/disk/file.h": "#include <stdbool.h>\n",
    "tests/unit/text_test.c": "/* " + RULE_NAMES.replace(" ", "_x\n") + "_x */\n",
    "examples/hello.c": "#include <tenure/thing.h>\n#include <stdio.h>\n",
    "README.md": "# One title\n\n```\n# not a title\n```\n[docs](docs/README.md)\n",
    "docs/README.md": "# Documents\n\n- [a](a.md)\n- [b](deep/b.md#part)\n",
    "docs/a.md": "# A\n",
    "docs/deep/b.md": "# B\n",
}
LONG = "int f(void)\n{\n" + "    ;\n" * 67 + "}\n"

# rule, name of the case, {file: text} laid over the good tree (None removes), complaint wanted
CASES = [
    *(("include_direction", name, {f"src/{folder}/a.h": f'\n#include "{target}/b.h"\n'},
       f"src/{folder}/a.h:2: {folder} may not include {target}: {why}")
      for name, folder, target, why in (
          ("a_higher_part", "common/base", "paxos/lease", "common does without paxos"),
          ("a_part_beside_it", "client/http", "paxos/wire", "client does without paxos"),
          ("neighbour", "paxos/disk", "paxos/wire", "it is not of a lower level"),
          ("upward", "paxos/wire", "paxos/lease", "it is not of a lower level"),
          ("the_system_in_a_pure_folder", "paxos/log", "common/os", "it is not pure"),
          ("sockets_in_the_simulator", "sim/world", "node/net", "it is not pure"),
          ("a_folder_that_it_does_without", "node/replica", "node/etcd", "it does without"),
          ("service_and_a_protocol", "server/service", "paxos/lease", "it does without"),
          ("what_the_client_lacks", "client/http", "common/node_os",
           "it is not in libtenure-client"),
          ("what_the_node_lacks", "node/runtime", "common/http", "it is not in libtenure-node"))),
    ("include_direction", "the_inside_of_a_node",
     {"src/server/api/inside.h": "#include \"node/runtime/node_internal.h\"\n"},
     "src/server/api/inside.h:1: server/api may not include node/runtime/node_internal.h"),
    ("include_direction", "without_folder", {"src/common/base/near.h": "#include \"text.h\"\n"},
     "src/common/base/near.h:1: write \"part/folder/header.h\""),
    ("include_direction", "unknown_folder", {"src/node/misc/x.h": "\n"},
     "src/node/misc/x.h:1: folder node/misc"),
    ("call_direction", "public_function_of_a_higher_folder",
     {"src/server/api/up.c": "int tn_up(void)\n{\n    return 1;\n}\n",
      "src/node/runtime/down.c": "int tn_up(void);\nint f(void)\n{\n    return tn_up();\n}\n"},
     "src/node/runtime/down.c:1: node/runtime calls tn_up of server/api"),
    ("replica_fields", "result_of_a_call",
     {"src/server/api/r.c": "\nint n = tn__node_replica_of(node_of(call))->disk;\n"},
     "src/server/api/r.c:2: disk is a field of the replica"),
    ("replica_fields", "variable",
     {"src/server/api/r.c": "const struct tn__replica *own;\nint n = own->levels.known;\n"},
     "src/server/api/r.c:2: levels is a field of the replica"),
    ("outside_headers", "threads_in_a_pure_folder",
     {"src/paxos/lease/t.h": "#include <pthread.h>\n"},
     "src/paxos/lease/t.h:1: paxos/lease may not use <pthread.h>"),
    ("outside_headers", "clock_in_the_simulator", {"src/sim/world/t.c": "#include <time.h>\n"},
     "src/sim/world/t.c:1: sim/world may not use <time.h>"),
    ("outside_headers", "library_in_a_wrong_folder",
     {"src/common/os/t.c": "#include <openssl/ssl.h>\n"},
     "src/common/os/t.c:1: common/os may not use <openssl/ssl.h>"),
    ("outside_headers", "private_header_in_a_public_one",
     {"include/tenure/p.h": "#include \"common/base/text.h\"\n"},
     "include/tenure/p.h:1: a public header"),
    ("outside_headers", "library_in_a_public_header", {"include/tenure/p.h": "#include <uv.h>\n"},
     "include/tenure/p.h:1: a public header does not need <uv.h>"),
    ("outside_headers", "private_header_in_an_example",
     {"examples/e.c": "#include \"common/base/text.h\"\n"}, "examples/e.c:1: an example uses"),
    ("function_length", "seventy_lines", {"src/common/base/long.c": LONG},
     "src/common/base/long.c:1: f has 70 lines"),
    ("function_length", "signature_on_two_lines",
     {"src/common/base/long.c": "/* f */\n" + LONG.replace("f(void)", "g(int a,\n      int b)")},
     "src/common/base/long.c:2: g has 71 lines"),
    ("function_length", "brace_on_the_same_line",
     {"tests/unit/l_test.c": LONG.replace(")\n{", ") {\n;")}, "tests/unit/l_test.c:1: f has 70"),
    ("file_length", "seven_hundred", {"tools/long.py": "\n" * 700},
     "tools/long.py:700: warning: 700 lines"),
    ("columns", "too_wide", {"src/common/base/wide.c": "/*" + "x" * 97 + "*/\n"},
     "src/common/base/wide.c:1: 101 columns"),
    ("whitespace", "trailing", {"src/common/base/w.c": "int a; \n"},
     "src/common/base/w.c:1: remove"),
    ("whitespace", "tab", {"src/common/base/w.c": "\tint a;\n"}, "src/common/base/w.c:1: indent"),
    ("whitespace", "no_newline", {"src/common/base/w.c": "int a;"},
     "src/common/base/w.c:1: end the file"),
    ("leftovers", "word", {"src/common/base/l.c": "\n/* TO" "DO later */\n"},
     "src/common/base/l.c:2: what is"),
    ("leftovers", "word_in_a_document", {"docs/a.md": "# A\nFIX" "ME\n"}, "docs/a.md:2: what is"),
    ("leftovers", "code_switched_off", {"src/common/base/l.c": "#if " "0\n#endif\n"},
     "src/common/base/l.c:1:"),
    ("leftovers", "path_of_a_machine", {"docs/a.md": "# A\nsee /ho" "me/anna/x\n"},
     "docs/a.md:2: a path of one machine"),
    ("banned_calls", "unbounded_copy", {"tests/unit/b.c": "\nvoid f(){strcpy (a, b);}\n"},
     "tests/unit/b.c:2: strcpy(): copy with a bound"),
    ("banned_calls", "wall_clock", {"src/common/os/b.c": "long t = time(0);\n"},
     "src/common/os/b.c:1: time()"),
    ("banned_calls", "plain_assertion", {"src/common/os/b.c": "assert(x);\n"},
     "src/common/os/b.c:1: assert()"),
    ("banned_calls", "memory_in_a_pure_folder", {"src/paxos/wire/b.c": "void *p = malloc(1);\n"},
     "src/paxos/wire/b.c:1: malloc(): a pure folder"),
    ("purity", "undefined_symbol", {"src/common/base/text.c": "int getpid(void);\nint f(void);\n"
                                    "int f(void)\n{\n    return getpid();\n}\n"},
     "src/common/base/text.c:1: needs getpid"),
    ("purity", "writable_data", {"src/common/base/text.c": "int counter = 7;\n"},
     "src/common/base/text.c:1: counter is writable static data (.data"),
    ("purity", "writable_zero", {"src/common/base/text.c": "int f(void);\nint f(void)\n{\n"
                                 "    static int seen;\n    return ++seen;\n}\n"},
     "src/common/base/text.c:1: seen"),
    ("purity", "thread_local", {"src/common/base/text.c": "_Thread_local int mine;\n"},
     "src/common/base/text.c:1: mine is writable static data (.tbss"),
    ("purity", "not_built",
     {"src/server/http/new.c": "int x;\n", "unbuilt:": "src/server/http/new.c"},
     "src/server/http/new.c:1: not built"),
    ("rule_mention", "not_in_the_core",
     {"src/paxos/lease/lease.h": "/* " + RULE_NAMES.replace("A2 ", "A22 xA2 ") + " */\n"},
     "src/paxos/lease:1: rule A2 is not named"),
    ("rule_mention", "in_no_test", {"tests/unit/text_test.c": "/* P1 */\n"},
     "tests:1: rule M1 is named by no test"),
    ("rule_mention", "tests_of_the_house_do_not_count",
     {"tests/unit/text_test.c": None, "tests/house/x.c": f"/* {RULE_NAMES} */\n"},
     "tests:1: rule P1 is named by no test"),
    ("documents", "two_titles", {"docs/a.md": "# A\n\n# B\n"}, "docs/a.md:3: 2 titles"),
    ("documents", "no_title", {"docs/a.md": "text\n"}, "docs/a.md:1: 0 titles"),
    ("documents", "not_linked", {"docs/deep/c.md": "# C\n"}, "docs/deep/c.md:1: link it from"),
    ("documents", "broken_link", {"README.md": "# R\n[x](nowhere.md)\n"},
     "README.md:2: the link to nowhere.md"),
    ("headers_alone", "needs_another", {"include/tenure/n.h": "size_t f(void);\n"},
     "include/tenure/n.h:1: does not compile alone as c:"),
    ("headers_alone", "not_for_cplusplus", {"include/tenure/n.h": "int f(int *restrict new);\n"},
     "include/tenure/n.h:1: does not compile alone as c++:"),
    ("headers_alone", "private_one", {"src/common/base/n.h": "uint8_t f(void);\n"},
     "src/common/base/n.h:1: does not compile alone as c:"),
    ("headers_alone", "one_that_its_source_includes_second",
     {"src/common/base/n.h": "uint8_t f(void);\n",
      "src/common/base/n.c": '#include <stdint.h>\n#include "common/base/n.h"\n'},
     "src/common/base/n.h:1: does not compile alone as c:"),
    ("core_names", "function_of_two_files",
     {"src/paxos/lease/a.c": "static int size(void)\n{\n    return 1;\n}\n",
      "src/paxos/wire/a.c": "\nstatic const char *size(int of)\n{\n    return 0;\n}\n"},
     "src/paxos/wire/a.c:2: size is a name in src/paxos/lease/a.c too"),
    ("core_names", "constant_that_is_a_macro",
     {"src/paxos/log/a.c": "#define PLACES 3\n",
      "src/paxos/disk/a.c": "enum {\n    FIRST,\n    PLACES = 2,\n};\n"},
     "src/paxos/log/a.c:1: PLACES is a name in src/paxos/disk/a.c too"),
    ("core_names", "struct", {"src/paxos/log/a.c": "struct a {\n    int b;\n};\n",
                              "src/server/kv/a.h": "struct a {\n    int c;\n};\n"},
     "src/server/kv/a.h:1: struct a is a name in src/paxos/log/a.c too"),
    ("node_headers", "an_indirect_include",
     {"src/node/runtime/n.c":
        "#include \"server/kv/k.h\"\n", "src/server/kv/k.h": "#include <xxhash.h>\n"},
     "src/server/kv/k.h:1: src/node/runtime/n.c is in libtenure-node"),
    ("private_names", "exported_from_a_source",
     {"src/common/base/e.h": "TN_EXPORT int tn_x_y(void);\n"},
     "src/common/base/e.h:1: what is exported"),
    ("private_names", "without_prefix", {"include/tenure/e.h": "TN_EXPORT int size(void);\n"},
     "include/tenure/e.h:1: size: a public name"),
]


def plant(root, files):
    """Writes a tree, and compiles its pure sources to where a build leaves their objects."""
    for name, text in files.items():
        if text is not None and not name.endswith(":"):
            path = root / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
    for source in root.glob("src/*/*/*.c"):
        name = source.relative_to(root)
        if str(name) != files.get("unbuilt:"):
            built = root / f"build/CMakeFiles/tn_{name.parts[1]}_{name.parts[2]}.dir/{name}.o"
            built.parent.mkdir(parents=True, exist_ok=True)
            subprocess.run(["gcc", "-O2", "-fPIC", "-w", f"-I{root}/src", "-c", str(source), "-o",
                            str(built)], check=False, stdout=subprocess.DEVNULL,
                           stderr=subprocess.DEVNULL)


def tidy(files, *arguments):
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        plant(root, files)
        return subprocess.run([sys.executable, str(TIDY), "--root", str(root), "--build",
                               str(root / "build"), *arguments], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)


def main():
    suite = tap.Suite()
    listed = subprocess.run([sys.executable, str(TIDY), "--list"], stdout=subprocess.PIPE,
                            text=True, check=True).stdout.split()
    for rule in listed:
        suite.check(f"tidy_{rule}_has_a_canary", any(case[0] == rule for case in CASES))
    good = tidy(GOOD)
    suite.check("tidy_finds_nothing_in_a_good_tree",
                good.returncode == 0 and "not ok" not in good.stdout, good.stdout)
    for rule, name, files, wanted in CASES:
        done = tidy({**GOOD, **files}, "--only", rule)
        holds = done.returncode == (0 if "warning:" in wanted else 1) and \
            re.search("^# " + re.escape(wanted), done.stdout, re.MULTILINE)
        suite.check(f"tidy_{rule}_complains_of_{name}", bool(holds),
                    f"wanted {wanted}\n{done.stdout}")
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main())
