#!/usr/bin/env python3
"""tools/mutations.py: what it draws, and how it judges a small project."""
# build: plain
import pathlib
import re
import subprocess
import sys
import tempfile

import tap

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))
import mutations  # noqa: E402

UNTOUCHED = """#define SMALL(a) ((a) < 1 && \\
                  (a) > 0)
/* a < b && c(); */
const char *text = "a < b && c();";
void thing_check(const struct thing *thing)
{
    if (thing->a < 1) {
        check_more(thing);
    }
}
void f(int a)
{
    tn_assert(a < 1 &&
              g(a + 1));
}
"""
PROJECT = {
    "CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
project(small C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_library(small STATIC src/small.c)
add_executable(small_test tests/unit/small_test.c)
target_link_libraries(small_test small)
add_library(marked OBJECT src/small.c)
target_compile_definitions(marked PRIVATE MARKS)
add_executable(marked_test tests/sim/marked_test.c $<TARGET_OBJECTS:marked>)
target_link_libraries(marked_test small)
""",
    "src/small.c": """int is_small(int a)
{
    return a < 10;
}
int is_large(int a)
{
    return a > 90;
}
long length(const char *from, const char *to)
{
    return to - from;
}
void count(volatile int *a)
{
    *a = 1;
}
void await(volatile int *a)
{
    while (!*a) {
        count(a);
    }
}
#ifdef MARKS
extern int marks;
int *const mark = &marks;
#endif
""",
    # Like the simulator's tests, it has its own object of the source. Only it can link that one.
    "tests/sim/marked_test.c": """int marks;
extern int *const mark;
int is_small(int a);
int main(void)
{
    return *mark || is_small(10);
}
""",
    "tests/unit/small_test.c": """int is_small(int a);
int is_large(int a);
void await(volatile int *a);
int main(void)
{
    int a = 0;
    await(&a);
    return !is_small(9) || is_small(10) || !is_large(99);
}
""",
    "tests/unit/slow_test.c": "",
    "tests/sets.txt": "long unit/slow_test\n",
}


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def mutants_of(text):
    return {"".join((text[:start] + new + text[end:]).split())
            for start, end, new in mutations.edits_of(text)}


def check_edits(name, text, wanted):
    found = mutants_of(text)
    suite.check(name, found == set(wanted.split()), found)


def check_draw(root):
    def ids(folder, seed):
        return [mutation.id for mutation in mutations.draw([root / folder], seed)]

    text = PROJECT["src/small.c"]
    write(root, {"a/small.c": text, "b/c/small.c": '#include "b/c/small.h"\n' + text})
    suite.check("a_draw_does_not_depend_on_folders_or_line_numbers", ids("a", 1) == ids("b", 1))
    suite.check("another_seed_draws_in_another_order",
                ids("a", 1) != ids("a", 2) and sorted(ids("a", 1)) == sorted(ids("a", 2)))


def check_project(root):
    def run(*words):
        done = subprocess.run([TOOLS / "mutations.py", "src", "--root", root, *words], cwd=root,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        return done.returncode, done.stdout

    def refuses(name, wanted, *words):
        status, said = run(*words)
        suite.check(name, status != 0 and wanted in said and "are caught" not in said, said)

    write(root, PROJECT)
    subprocess.run(["cmake", "-G", "Ninja", "-B", "build"], cwd=root, check=True,
                   stdout=subprocess.DEVNULL)
    status, said = run("--tests", "unit/")
    suite.check("a_failed_test_catches", "src/small.c:3 by unit/small_test\n" in said, said)
    suite.check("a_hang_catches", "src/small.c:20 by unit/small_test (killed)\n" in said, said)
    suite.check("a_survivor_is_shown_with_its_change",
                "src/small.c:7\n    - return a > 90;\n    + return a >= 90;\n" in said, said)
    suite.check("the_score_leaves_out_what_does_not_compile",
                status == 1 and said.endswith("\n2 of 3 mutations are caught\n"), said)
    suite.check("the_source_and_the_build_stay_as_they_are",
                (root / "src/small.c").read_text() == PROJECT["src/small.c"]
                and subprocess.call([root / "build/tests/small_test"]) == 0)

    survivor = re.findall(r"SURVIVES (\w+)", said)
    _, said = run("--tests", "sim/")
    suite.check("a_programs_own_object_is_replaced", "src/small.c:3 by sim/marked_test" in said
                and said.endswith("\n1 of 3 mutations are caught\n"), said)

    test = PROJECT["tests/unit/small_test.c"]
    write(root, {"tests/unit/small_test.c": test.replace("(99)", "(99) || is_large(90)")})
    status, said = run("--tests", "unit/", "--again", *survivor)
    suite.check("a_new_test_catches_the_survivor",
                status == 0 and said.endswith("\n1 of 1 mutations are caught\n"), said)

    refuses("an_unknown_id_is_refused", "no mutation 123", "--tests", "unit/", "--again", "123")
    refuses("a_long_test_does_not_count", "selects no test", "--tests", "slow_test")
    write(root, {"tests/unit/small_test.c": "int main(void)\n{\n    return 1;\n}\n"})
    refuses("a_failing_test_does_not_count", "fails without a mutation", "--tests", "unit/")


suite = tap.Suite()
check_edits("each_operand_is_dropped", "x = a && f(b, c) &&\n d;",
            "x=f(b,c)&&d; x=a&&d; x=a&&f(b,c); x=a||f(b,c)&&d; x=a&&f(b,c)||d;")
check_edits("an_operand_of_or_may_be_a_conjunction", "(a && b || c)",
            "(b||c) (a||c) (c) (a&&b) (a||b||c) (a&&b&&c)")
check_edits("a_guard_never_returns", "if (a) { return; }", "if(0){return;}")
check_edits("another_branch_always_runs", "if (a) { b = c; }", "if(1){b=c;}")
check_edits("a_call_is_dropped", "{ f(a,\n b); return g(a); }", "{;returng(a);}")
check_edits("bounds_move_and_operators_are_swapped", "a + 1 < b - c", "a<b-c a+1<=b-c a+1<b+c")
check_edits("comments_texts_assertions_and_invariants_stay", UNTOUCHED, "")
with tempfile.TemporaryDirectory() as folder:
    check_draw(pathlib.Path(folder).resolve())
    check_project(pathlib.Path(folder).resolve())
sys.exit(suite.finish())
