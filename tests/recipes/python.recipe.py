#!/usr/bin/env python3
"""The examples of the guides for Python run as printed on the hosts db1, db2 and db3.

pip builds the package on db1 from a git URL, without an index, and the other hosts get a copy. The
member's libraries are in /usr/local/lib. The programs run in the hosts' homes, where no source of
tenure is.
"""
import pathlib
import shutil
import sys
import tempfile

from pages import page, replaced
from world import HERE, PATIENCE, cluster, hosts, tap

sys.path.append(str(HERE.parent / "install"))
from repository import FOR_PIP, publish  # noqa: E402

DURABLE = page("guides/python.md#durable-locks-read-write-locks-and-semaphores")
FILES = page("guides/python_files.md")
MEMBER = page("guides/python_member.md")
PYTHON = page("guides/python.md")
INTERPRETER = "/usr/bin/python3"  # the interpreter that sees Debian's packages
PEERS = "a=db1:2380,b=db2:2380,c=db3:2380"
BUILD_SECONDS = 600  # pip compiles the client library
# Replaces the first example's print(), so that all hosts write to one file.
STORAGE = """import socket, time
def print(_part, part, _token, token):
    with open({path!r}, "a") as storage:
        storage.write(f"{{token}} {{socket.gethostname()}} {{part}}\\n")
    time.sleep(0.1)
"""
# Appended inside the block of the second example, because a member that exits early would break the
# quorum.
ENDING = """    import os, time
    while group.read(lambda: counter.total) < 15:
        time.sleep(0.1)
    print("total", counter.total, "token", leader.token, flush=True)
    while not os.path.exists("end"):
        time.sleep(0.1)
"""
suite = tap.Suite()


def start(host, program):
    host.write("example.py", program)
    host.write("output", "")
    return host.start([INTERPRETER, "example.py"], log="output",
                      env=cluster.environment(LD_LIBRARY_PATH="/usr/local/lib", PYTHONPATH=""))


def outputs(machines):
    return [host.path("output").read_text() for host in machines]


def pip_installs_the_package(machines, scratch):
    url = publish(scratch / "tenure", FOR_PIP)
    line = replaced(PYTHON.inline("pip install git+URL"), "URL", url)
    for host in machines:
        host.path("/usr/local/lib").unlink(missing_ok=True)  # a link to the real machine's folder
        host.path("/usr/local/lib").mkdir()
        for library in ("libtenure.so.0", "libtenure-sim.so.0"):
            shutil.copy(cluster.BUILD / "lib" / library, host.path("/usr/local/lib"))
    status, out, err = machines[0].shell(
        f"{INTERPRETER} -m {line} --isolated --no-index --no-build-isolation --no-cache-dir "
        "--break-system-packages", seconds=BUILD_SECONDS)
    installed = machines[0].path("/usr/local/lib")
    if status != 0 or not list(installed.glob("python3*/*/tenure")):
        return f"status {status}: {out}{err}"
    for host in machines[1:]:
        shutil.copytree(installed, host.path("/usr/local/lib"), dirs_exist_ok=True)
    return ""


@PYTHON.tests()
@DURABLE.tests()
def three_clients_take_the_lock_in_turn(machines, scratch):
    servers = [host.start([cluster.TENURED, "--name", name, "--peers", PEERS, "--insecure",
                           "--listen-client", f"{host.name}:2379", "--data-dir", "/var/lib/tenure"],
                          log="/var/log/tenured.log") for name, host in zip("abc", machines)]
    storage = scratch / "storage"
    program = STORAGE.format(path=str(storage)) + replaced(
        PYTHON.block("nightly-backup"), "localhost:2379", "db1:2379,db2:2379,db3:2379")
    program += "\n" + DURABLE.block("durable_lock")
    statuses = [one.wait(PATIENCE) for one in [start(host, program) for host in machines]]
    for server in servers:
        server.terminate()
        server.wait(PATIENCE)
    if any(statuses):
        return outputs(machines)
    stored = [(int(token), name) for token, name, _ in
              map(str.split, storage.read_text().splitlines())]
    is_in_turn = len(stored) == 9 and stored == sorted(stored) and len(dict(stored)) == 3
    return "" if is_in_turn else stored


@MEMBER.tests()
def three_programs_count_and_lead_in_turn(machines, _scratch):
    machines[0].shell(MEMBER.inline("(umask 077; openssl rand -hex 32 >cluster.key)"))
    for host in machines[1:]:
        shutil.copy(machines[0].path("cluster.key"), host.path("cluster.key"))
    example = MEMBER.block("import tenure.node") + ENDING
    programs = [start(host, replaced(example, 'name="a"', f'name="{name}"'))
                for name, host in zip("abc", machines)]
    cluster.wait_for(lambda: all("total" in text for text in outputs(machines))
                     or any(one.poll() is not None for one in programs), PATIENCE)
    for host in machines:
        host.write("end", "")
    statuses = [one.wait(PATIENCE) for one in programs]
    lines = {line for text in outputs(machines) for line in text.splitlines()
             if line.startswith("total 15 token ")}
    return "" if len(lines) == 3 and not any(statuses) else "\n".join(outputs(machines))


@MEMBER.tests("Let a client repeat its request", "Execute a value only while this member leads",
              "asyncio", "Compute a value from the current state")
def requests_are_executed_once(machines, _scratch):
    program = "\n".join([
        MEMBER.block("import tenure.node").partition("with tenure.node.Node")[0],
        'counter = Counter(); group = tenure.node.Node(name="alone").group(counter)',
        MEMBER.block("assert again"), MEMBER.block("leader_version"),
        'node = tenure.node.Node(name="prepared")', MEMBER.block("skip_preparation"),
        MEMBER.block("import asyncio"), "print('total', asyncio.run(serve_new_client()))"])
    status = start(machines[0], program).wait(PATIENCE)
    output = outputs(machines[:1])[0]
    return "" if status == 0 and "total b'18'" in output else output or "no output"


@FILES.tests("Test your machine")
def the_machine_with_files_passes_its_test(machines, _scratch):
    program = f'{FILES.block("class Total")}\n{FILES.block("def test_total")}\ntest_total()\n'
    return outputs(machines[:1]) if start(machines[0], program).wait(2 * PATIENCE) else ""


def main(scratch):
    network = hosts.Network()
    machines = [network.add(f"db{number}") for number in (1, 2, 3)]
    for step in (pip_installs_the_package, three_clients_take_the_lock_in_turn,
                 three_programs_count_and_lead_in_turn, requests_are_executed_once,
                 the_machine_with_files_passes_its_test):
        wrong = step(machines, scratch)
        if not suite.check(step.__name__, not wrong, wrong):
            break
    return suite.finish()


hosts.enter()
with tempfile.TemporaryDirectory(prefix="python-") as temporary:
    sys.exit(main(pathlib.Path(temporary)))
