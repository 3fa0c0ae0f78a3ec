"""What each installation of the wheel must be able to do.

`python` is the command of the interpreter that has the wheel, as a list of words.
"""
import pathlib
import select
import subprocess
import sys

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / folder)
                for folder in ("house", "cluster/support")]
import cluster  # noqa: E402
import tap  # noqa: E402

DICTIONARY = cluster.SOURCE / "examples/dictionary.py"
PATIENCE = 240  # the simulator is slow under qemu-user
SIMULATION = """import dictionary, tenure.sim
tenure.sim.run(lambda directory: dictionary.Dictionary(),
               lambda random: b"%d=x" % random.randrange(9), seeds=1, values=20)
print("simulated")"""
# The node is also the server of the client, so both libraries work in one process.
LOCK = """import sys, tempfile, tenure, tenure.node
def libraries():
    lines = open("/proc/self/maps").read().splitlines()
    return sorted({line.split("/")[-1] for line in lines if "libtenure" in line})
client = tenure.Client(sys.argv[1], timeout=200)
print(*libraries())
with tenure.node.Node(name="a", lease="3s", listen_client=sys.argv[1],
                      data_dir=tempfile.mkdtemp(dir=".")):
    with client.lock("job", wait=200) as lock:
        print(lock.token > 0, *libraries())
    client.close()"""
suite = tap.Suite()


def environment(**more):
    return cluster.environment(**{"PYTHONPATH": "", "LD_LIBRARY_PATH": "", **more})


def run(words, folder, **variables):
    """Returns the output. After a failure, the errors and the status follow."""
    status, out, err = cluster.run(words, PATIENCE, cwd=folder, env=environment(**variables))
    return f"{out}{err}status {status}" if status else out


def answer(member, line):
    member.stdin.write(line + "\n")
    member.stdin.flush()
    ready, _, _ = select.select([member.stdout], [], [], PATIENCE)
    return member.stdout.readline().strip() if ready else "no answer"


def check_dictionary(python, folder):
    """Three members each set a key, and each gets the key of the next one."""
    peers = ",".join(f"{name}=127.0.0.1:{port}" for name, port in zip("abc", cluster.free_ports(3)))
    with open(folder / "errors", "w", encoding="utf-8") as errors:
        members = [subprocess.Popen([*python, "dictionary.py", name, peers], cwd=folder, text=True,
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                                    env=environment()) for name in "abc"]
    cluster.started.extend(members)
    answers = [answer(member, line) for member, line
               in zip(members * 2, ("a=1", "b=2", "c=3", "b", "c", "a"))]
    for member in members:
        member.communicate(timeout=PATIENCE)
    ends = [member.returncode for member in members]
    suite.check("the_dictionary_runs_on_three_members",
                answers == ["done", "done", "done", "2", "3", "1"] and ends == [0, 0, 0],
                f"{answers} {ends}\n{(folder / 'errors').read_text()}")


def check_use(python, folder):
    """`folder` must be the working directory of `python`."""
    said = run([*python, "-c", LOCK, f"127.0.0.1:{cluster.free_ports(1)[0]}"], folder)
    client, node = "tenure-libtenure-client.so.0", "tenure-libtenure.so.0"
    suite.check("the_client_loads_no_server_and_locks_beside_a_node",
                said == f"{client}\nTrue {client} {node}\n", said)
    (folder / "dictionary.py").write_text(DICTIONARY.read_text())
    said = run([*python, "-c", SIMULATION], folder)
    if suite.check("the_simulator_runs", said == "simulated\n", said):
        check_dictionary(python, folder)
