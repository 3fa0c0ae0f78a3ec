#!/usr/bin/env python3
"""tenured falls back to the C library's allocator if the installed mimalloc corrupts memory."""
# build: plain
# needs: test_preloads
import ctypes.util
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="allocator-"))
FAULTY = cluster.BUILD / "tests" / "faulty_mimalloc.so"
suite = tap.Suite()


def serves_many_transactions(store):
    """mimalloc 3.0.1 crashes the server within the first few transactions."""
    for number in range(100):
        store.fill(f"k/{number}", 100, "x" * 100)
    return store.count() == 10_000


def main():
    linked = re.search(r"=> (\S*libmimalloc\S*)", cluster.run(["ldd", cluster.TENURED])[1])
    mimalloc = linked[1] if linked else ctypes.util.find_library("mimalloc")
    for name, preload in (("as_it_is_built", ""), ("with_this_mimalloc", mimalloc),
                          ("with_a_faulty_mimalloc", f"{FAULTY} {mimalloc}")):
        store = Store(SCRATCH, name, before=["env", f"LD_PRELOAD={preload}"]).start().wait_open()
        suite.check(f"the_store_works_{name}", serves_many_transactions(store), store.log())
    process = pathlib.Path(f"/proc/{store.process.pid}")
    variables = (process / "environ").read_text().split("\0")
    name = "the_c_library_is_put_before_a_faulty_mimalloc"
    if linked and " malloc\n" not in cluster.run(["nm", "-D", "--defined-only", mimalloc])[1]:
        suite.skip(name, "this mimalloc does not replace malloc()")
    else:
        suite.check(name, f"LD_PRELOAD=libc.so.6 {preload}" in variables, variables)
    suite.check("the_process_keeps_its_name", (process / "comm").read_text() == "tenured\n")

    status, _, err = cluster.run(
        [cluster.TENURED, "--data-dir", SCRATCH / "refused"],
        env=cluster.environment(LD_PRELOAD=str(FAULTY), TN_STAYS_MIMALLOC="1"))
    suite.check("it_does_not_start_if_the_faulty_allocator_stays",
                status == 1 and "Install a later mimalloc" in err
                and not (SCRATCH / "refused").exists(), (status, err))


cluster.play(main, suite, SCRATCH)
