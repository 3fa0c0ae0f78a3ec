#!/usr/bin/env python3
"""The type stubs agree with the modules and with the guides' programs, and refuse misuses. The
guide's examples of a single try and of asyncio run as printed."""
# packages: mypy
# build: plain
# timeout: 300
import pathlib
import re
import shutil
import signal
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path += [str(TESTS / "house"), str(TESTS / "recipes")]
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import SOURCE  # noqa: E402
from pages import page, replaced  # noqa: E402
from python_uses import program, tenure  # noqa: E402

PYTHON = "/usr/bin/python3"  # the interpreter that sees Debian's packages
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="python-guide-"))
GUIDE = page("guides/python.md")
# With --strict, mypy reports each of these comments that suppresses no error.
MISTAKES_WITH_KEYS = """
client = tenure.Client()
keys.get(1)  # type: ignore[arg-type]
keys.get("a").text  # type: ignore[union-attr]
keys.put("a", 1)  # type: ignore[arg-type]
keys.put("a", "b", guard=client.lock("plain"))  # type: ignore[arg-type]
keys.guard(client.lead("plain"))  # type: ignore[arg-type]
keys.write([names.Put("a", "b"), "c"])  # type: ignore[list-item]
names.Delete(1)  # type: ignore[arg-type]
next(keys.watch("a")).value.encode()  # type: ignore[attr-defined]
with client.lead("a", wait="5s") as lock:  # type: ignore[arg-type]
    lock.token()  # type: ignore[operator]
"""
MISTAKES_WITH_MACHINES = """
class Machine:
    async def execute(self, value: bytes) -> None: ...
class Adder:
    def execute(self, value: bytes) -> None: ...
group = node.Node().group(Machine())  # type: ignore[arg-type]
group.propose("text")  # type: ignore[arg-type]
group.read(lambda: 1).upper()  # type: ignore[attr-defined]
sim.run(lambda directory: Adder(), lambda random: b"1", seeds="9")  # type: ignore[arg-type]
"""
PROGRAMS = {
    "mistakes": """import tenure, tenure as names
from tenure import node, sim
keys = tenure.Client()
keys.delete("a", prefix=True).upper()  # type: ignore[attr-defined]
is_deleted: bool = keys.delete("a")
""" + MISTAKES_WITH_KEYS + MISTAKES_WITH_MACHINES,
    "awaits": """import tenure
async def use(client: tenure.aio.Client) -> None:
    client.put("a", "b")  # type: ignore[unused-coroutine]
    client.get("a").text  # type: ignore[attr-defined]
    await client.get(1)  # type: ignore[arg-type]
    await client.put("a", "b", guard=client.lock("plain"))  # type: ignore[arg-type]
    await client.watch("a")  # type: ignore[misc]
    await tenure.Client().get("a")  # type: ignore[misc]
    list(client.watch("a"))  # type: ignore[call-overload]
    with client:  # type: ignore[attr-defined]
        pass
"""}
suite = tap.Suite()


def python(*arguments, **variables):
    environment = cluster.environment(PYTHONPATH=f"{SOURCE}/python", no_proxy="*", **variables)
    status, out, err = cluster.run([PYTHON, "-B", *arguments], seconds=120, cwd=SCRATCH,
                                   env=environment)
    return status == 0, out + err


def check_stubs():
    if not python("-c", "import mypy")[0]:
        suite.skip("stubs", "there is no mypy")
        return
    modules = [path.parent.name for path in (SOURCE / "python").glob("*/py.typed")]
    # stubtest would take the private modules for stubs, too.
    shutil.copytree(SOURCE / "python", SCRATCH / "stubs", ignore=shutil.ignore_patterns("*.py"))
    suite.check("the_stubs_agree_with_the_modules",
                *python("-m", "mypy.stubtest", *modules, MYPYPATH=str(SCRATCH / "stubs")))
    guides = SOURCE / "docs/guides"
    for path in [*guides.glob("python*.md"), guides / "coordination.md"]:
        blocks = re.findall(r"^```python\n(.*?)^```$", path.read_text(), re.M | re.S)
        (SCRATCH / f"{path.stem}.py").write_text("\n".join(blocks))
    for name, text in PROGRAMS.items():
        (SCRATCH / f"{name}.py").write_text(text)
    suite.check("mypy_accepts_the_guides_and_finds_mistakes", *python(
        "-m", "mypy", "--strict", *SCRATCH.glob("*.py"), SOURCE / "examples/leader.py",
        SOURCE / "examples/dictionary.py"))


def check_asyncio(server):
    log = SCRATCH / "asyncio.log"
    client = tenure.Client(server.endpoints)
    client.put("/app/starts", "6")
    with log.open("w") as file:
        process = cluster.start(
            [sys.executable, "-uc", GUIDE.block("tenure.aio")], stdout=file, stderr=file,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            env=cluster.environment(PYTHONPATH=f"{SOURCE}/python",
                                    TENURE_ENDPOINTS=server.endpoints))
    cluster.wait_for(lambda: "\n" in log.read_text())
    client.put("/app/starts", "0")
    suite.check("the_asyncio_program_counts_and_watches", cluster.wait_for(
        lambda: log.read_text() == "starts: 7\nstarts: 0\n"), log.read_text())
    process.send_signal(signal.SIGINT)
    suite.check("ctrl_c_ends_the_asyncio_program",
                process.wait(cluster.PATIENCE) == -signal.SIGINT, log.read_text())


def main():
    server = cluster.Cluster(1, lease="8s", scratch=SCRATCH).start_all().wait_ready()
    text = f"import tenure\nclient = tenure.Client({server.endpoints!r})\n" + replaced(
        GUIDE.block("except tenure.LockTaken"), "lock.check()", "print('works')")
    with tenure.Client(server.endpoints).lock("cleanup"):
        seen = [program(text)]
    seen.append(program(text))
    suite.check("a_try_works_only_with_the_lock", seen == [(0, "", ""), (0, "works\n", "")], seen)
    check_asyncio(server)
    check_stubs()


cluster.play(main, suite, SCRATCH)
