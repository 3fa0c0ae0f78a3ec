#!/usr/bin/env python3
"""Each command of the tool, and Python's locks, with each kind of bad member as first endpoint.

The sound members a and b come after it, so each command must do what it does without that member.
A command of `tenure --help` that has no row here fails the test.
ONLY=PATTERN in the environment selects the kinds whose names match, and ROWS=PATTERN the rows."""
# needs: bin/tenured bin/tenure tests/lingering.so
# timeout: 900
import concurrent.futures
import contextlib
import http.server
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE, TENURED, wait_for  # noqa: E402
from etcd_servers import ask  # noqa: E402

hosts.enter()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="bad-endpoint-"))
KEY = SCRATCH / "cluster.key"
HOLD = SCRATCH / "hold"
LINGERING = {"LD_PRELOAD": cluster.BUILD / "tests" / "lingering.so", "LINGERING_FILE": HOLD}
# With all rows at once, the members get no processor for an election timeout. Then the leader
# changes, and the bad member's state does, too.
ROWS_AT_ONCE = 8
suite = tap.Suite()
network = hosts.Network()
machines = {name: network.add(name) for name in ("a", "b", "x", "y")}
members = {}


def url(name):
    return f"http://{machines[name].address}:2379"


SOUND = f"{url('a')},{url('b')}"


class Row:
    """Shell commands. `bad` is the tool with the bad endpoint first, and `sound` the tool without
    it. $K and $N are a name and a number that only this run of the row has. Each line must succeed,
    and the output must match `shows`.

    Rows that would disturb others run in a later `wave`. Those of one `line` run in turn."""

    def __init__(self, script, shows="", wave=1, line=None):
        self.script, self.shows, self.wave, self.line = script, shows, wave, line


ROWS = {
    "put": Row("bad put $K v; sound get $K --json", '"version":"1"'),
    "get": Row("sound put $K fresh; bad get $K", "fresh"),
    "del": Row("sound put $K v; bad del $K", "^1$"),
    "txn": Row("printf 'if missing %s\\nput %s v\\n' $K $K | bad txn"),
    "watch": Row("sound put $K-0 v; first=$(revision); sound put $K fresh\n"
                 "until_line fresh watch $K --rev $first", "fresh"),
    "history": Row("sound put $K fresh; bad history $K", "fresh"),
    "rollback": Row("sound put $K old; first=$(revision); sound put $K new\n"
                    "bad rollback $K --rev $first --yes; sound get $K", "^old$"),
    "lease grant": Row("bad lease grant 60s", r"\d{5}"),
    "lease list": Row("id=$(sound lease grant 60s); bad lease list | grep $id"),
    "lease ttl": Row("bad lease ttl $(sound lease grant 60s)"),
    "lease revoke": Row("bad lease revoke $(sound lease grant 60s)"),
    "lease keep-alive": Row("until_line TTL lease keep-alive $(sound lease grant 60s) --json"),
    "register": Row(f"bad register $K up -- {shlex.quote(TENURE)} get $K --endpoints {SOUND}\n"
                    "sound get $K || echo status $?", "(?s)up.*status 3"),
    "du": Row("sound put /$K/key v; bad du /$K/", "key"),
    "quota set": Row("bad quota set /$K/ 1MiB; sound quota list | grep $K"),
    "quota list": Row("sound quota set /$K/ 1MiB; bad quota list | grep $K"),
    "alarm list": Row("bad alarm list"),
    "auth status": Row("bad auth status", "off"),
    "user add": Row("bad user add $K:secret; sound user list | grep $K"),
    "user list": Row("sound user add $K:secret; bad user list | grep $K"),
    "role add": Row("bad role add $K; sound role list | grep $K"),
    "backup": Row("sound put $K v; first=$(revision); bad backup $K.backup --json >$K.json\n"
                  "test $(grep -c may_be_stale $K.json) = 0\n"
                  "test $(grep -o '\"revision\":[0-9]*' $K.json | cut -d: -f2) -ge $first"),
    "lock": Row("bad lock $K -- echo held", "held"),
    "lock --wait": Row("bad lock --wait 8s $K -- echo held", "held"),
    "lock --detach": Row("bad lock --wait 8s --detach --ttl 1s $K"),
    "lock beside a reader": Row("reader=$(sound lock --shared --detach --ttl 60s $K | first)\n"
                                "bad lock --wait 0 $K -- true || echo status $?\n"
                                "sound unlock $reader", "status 3"),
    "lock --durable": Row("bad lock --durable $K -- echo held", "held"),
    "unlock": Row("bad unlock $(hold)", "unlocked"),
    "unlock --durable": Row("bad unlock $(sound lock --durable --detach --ttl 60s $K | first)"),
    "unlock --force": Row("hold; bad unlock --force $K", "is free in|unlocked"),
    "who": Row("hold; bad who $K", "locked by holder"),
    "locks": Row("hold; bad locks $K --prefix", "holder"),
    "locks --watch": Row("hold; until_line member locks $K --watch", "member a"),
    "hand-over": Row("hold; bad hand-over $K --to b", "b gets it|handed over"),
    "status": Row("bad status || true", r"(?s)^a\b.*^b\b"),
    "top": Row("sound put /$K/key v; bad top --once", "FOLDER"),
    "leader": Row("bad leader", "[ab] leads"),
    "members": Row("bad members", r"^a +\d+ +voter +connected"),
    "members check": Row("bad members check >$K 2>&1 || grep '[xy] is down' $K\n"
                         "! grep '[ab] is down' $K"),
    "groups": Row("sound groups found $N a,b; bad groups $N", "a, b"),
    "groups found": Row("bad groups found $N a,b", "a, b"),
    "compare": Row("bad compare", "equal at"),
    "groups dissolve": Row("sound groups found $N a,b; bad groups dissolve $N --yes", "dissolved"),
    "bench": Row("bad bench put --count 30 --clients 3 --json", '"failed":0'),
    "python lock": Row("python_lock lock", "held"),
    "python durable lock": Row("python_lock durable_lock", "held"),
    "compact": Row("bad compact", "is deleted", wave=2, line="store"),
    # The source must not change meanwhile, so no row may leave a key that can expire.
    "migrate": Row("sound get '' --prefix --json >$K.json\n"
                   "if grep -o '\"lease\":\"[1-9][0-9]*' $K.json; then exit 1; fi\n"
                   "tenure migrate --from $BAD --to $EMPTY", wave=2, line="store"),
    "leader move": Row("other=$(sound leader | grep -q 'a leads' && echo b || echo a)\n"
                       "bad leader move $other", "leads next", wave=2),
    "members add": Row("bad members add $K 10.0.0.99:2380; sound members remove $K", "announced",
                       wave=2, line="members"),
    "members remove": Row("sound members add $K 10.0.0.99:2380; bad members remove $K", "leaves",
                          wave=2, line="members"),
    "members cancel": Row("sound members add $K 10.0.0.99:2380; bad members cancel $K\n"
                          "while sound members | grep -q $K; do sleep 0.1; done", "leaves",
                          wave=2, line="members"),
    "cert": Row(f"bad cert $K --read /$K --cluster-key-file {KEY}\n"  # it turns authentication on
                "bad auth disable --user root:secret; sound user list | grep $K", wave=3),
}

FUNCTIONS = f"""set -e
tenure() {{ {shlex.quote(TENURE)} "$@"; }}
bad() {{ TENURE_ENDPOINTS=$BAD tenure "$@"; }}
sound() {{ TENURE_ENDPOINTS={SOUND} tenure "$@"; }}
first() {{ head -n 1 | cut -d ' ' -f 1; }}
revision() {{ sound get / --prefix --json | grep -o '"revision":"[0-9]*' | cut -d '"' -f 4; }}
hold() {{
    PYTHONPATH={shlex.quote(str(pathlib.Path(cluster.__file__).parent))} \\
        {shlex.quote(sys.executable)} -B -c "
import cluster
grant = cluster.acquire('{machines["a"].address}:2379', '$K', label='holder', ttl_ms=60000)
print(grant['holding'])"
}}
python_lock() {{
    PYTHONPATH={shlex.quote(str(cluster.SOURCE / "python"))} {shlex.quote(sys.executable)} -B -c "
import tenure
with tenure.Client('$BAD').$1('$K'):
    print('held')"
}}
until_line() {{
    pattern=$1; shift
    TENURE_ENDPOINTS=$BAD {shlex.quote(TENURE)} "$@" >$K.lines &
    until grep "$pattern" $K.lines; do kill -0 $!; sleep 0.05; done
    kill $!
}}
"""


def start(name, *flags, **variables):
    join = ",".join(f"{one}:2380" for one in "abx")
    variables["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    members[name] = machines[name].start(
        ["env", *(f"{key}={value}" for key, value in variables.items()), TENURED, "--name", name,
         "--data-dir", SCRATCH / name, "--table", "names=3s", "--table", "leader=1s", "--insecure",
         "--listen-peer", f"{name}:2380", "--join", join, "--listen-client", "0.0.0.0:2379",
         "--cluster-key-file", KEY, "--bcrypt-cost", 4, *flags], log="tenured.log")


def mount_disk(name, mib):
    """Only that host sees the disk. It goes away with its mount point."""
    (SCRATCH / name).mkdir()
    hosts.must([*machines[name].prefix, "mount", "-t", "tmpfs", "-o", f"size={mib}m,mode=700",
                "disk", str(SCRATCH / name)])


def kill(name):
    members[name].kill()
    members.pop(name).wait()


def logs():
    return "\n".join(machines[name].path("tenured.log").read_text()[-1500:] for name in members)


def require(what, holds):
    if not wait_for(holds):
        raise RuntimeError(f"{what}\n{logs()}")


def tool(*words):
    return cluster.run([TENURE, *words, "--endpoints", SOUND])


def listed(name):
    found = cluster.last_object(tool("members", "--json")[1]).get("members", [])
    return next((one for one in found if one["name"] == name), {})


def put(name, size=2):
    """The status and the body of the answer."""
    status, text = ask(f"{url(name)}/v3/kv/put", {"key": "aw==", "value": "dmFs" * size})
    return status, json.loads(text or "{}")


def is_healthy(name):
    member = listed(name)
    return (member.get("role") == "voter" and member.get("troubles") == [] and
            put(name)[0] == 200 and ask(f"{url(name)}/readyz")[0] == 200)


def await_health():
    require("a, b and x are not healthy", lambda: all(is_healthy(name) for name in "abx"))
    require("a does not lead",
            lambda: "a leads" in tool("leader")[1] or not tool("leader", "move", "a"))


def cut_off_x():
    network.cut([machines["x"]], [machines["a"], machines["b"]])


def check_refusal(name, cause, expected=(503, "etcdserver: no leader")):
    """A write is refused as not done, and etcd's Go client takes it to the next member."""
    status, body = put(name)
    suite.check(f"{cause}: a write is refused as not done",
                (status, body.get("message"), body.get("cause")) == (*expected, cause), body)
    status, _, said = cluster.run([TENURE, "put", "k", "v", "--endpoints", url(name)])
    suite.check(f"{cause}: the tool says that nothing was done",
                status == 1 and "Nothing was done. Try another member" in said, said)
    if not shutil.which("etcdctl"):
        suite.skip(f"{cause}: etcdctl goes on", "there is no etcdctl")
        return
    results = [cluster.run(["etcdctl", "--endpoints", f"{url(name)},{url('a')}", "txn"],
                           typed="\nput k v\n\n\n") for _ in range(6)]
    suite.check(f"{cause}: etcdctl goes on", all(one[0] == 0 for one in results), results)


def check_stale_backup(name):
    command = [TENURE, "backup", str(SCRATCH / "stale.backup"), "--json", "--endpoints", url(name)]
    status, out, said = cluster.run(command)
    suite.check("a backup without a quorum fails", status != 0 and "--serializable" in out, said)
    status, out, said = cluster.run([*command, "--serializable"])
    suite.check("with --serializable it is saved, with a warning",
                status == 0 and "may lack the latest writes" in said and
                cluster.last_object(out).get("may_be_stale") is True, out + said)


# ---- The kinds. Each makes one bad member, and yields its name.

@contextlib.contextmanager
def dead():
    kill("x")
    yield "x"
    start("x")


@contextlib.contextmanager
def frozen():
    cluster.freeze(members["x"])
    require("x is still connected", lambda: not listed("x")["connected"])
    yield "x"
    members["x"].send_signal(signal.SIGCONT)


@contextlib.contextmanager
def cut_off():
    cut_off_x()
    require("x still has a majority", lambda: ask(f"{url('x')}/readyz/majority")[0] == 503)
    check_stale_backup("x")
    yield "x"
    network.heal()


@contextlib.contextmanager
def isolated():
    """The bridge drops its long packets, and sends no error."""
    hosts.ip_batch([f"link set {machines['x'].port} mtu 1300"])
    require("x is not isolated",
            lambda: put("a", 1000) and "isolated" in listed("x").get("troubles", []))
    check_refusal("x", "isolated")
    yield "x"
    hosts.ip_batch([f"link set {machines['x'].port} mtu 1500"])


@contextlib.contextmanager
def stopping():
    """It waits for a write that it has passed on, but whose outcome it can't learn."""
    kill("x")
    start("x", **LINGERING)
    await_health()
    cut_off_x()
    HOLD.touch()
    with socket.create_connection((machines["x"].address, 2379)) as pending:
        pending.sendall(b'POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 14\r\n\r\n'
                        b'{"key":"cA=="}')
        require("x has no write", lambda: "proposals_pending 1" in ask(f"{url('x')}/metrics")[1])
        members["x"].terminate()
        require("x does not stop", lambda: put("x")[0] == 503)
        check_refusal("x", "stopping")
        yield "x"
    kill("x")
    HOLD.unlink()
    network.heal()
    start("x")


@contextlib.contextmanager
def disk_full():
    """Other data fills its disk, and then its WAL uses up the reserved space."""
    other = SCRATCH / "x" / "other"
    machines["x"].shell(f"dd if=/dev/zero of={other} bs=64k count=4096")
    require("x has not measured its disk", lambda: "disk_full" in listed("x")["troubles"])
    status, _, said = cluster.run([TENURE, "del", "k", "--endpoints", url("x")])
    suite.check("disk_full: a deletion succeeds while the WAL has room", status == 0, said)
    require("the WAL of x has room", lambda: all(put("a", 300000) for _ in range(4)) and
            ask(f"{url('x')}/readyz/store")[0] == 503)
    put("a")
    tool("compact")
    check_refusal("x", "disk_full", (429, "etcdserver: the disk of the data directory is full"))
    yield "x"
    machines["x"].shell(f"rm {other}")


@contextlib.contextmanager
def fourth_member(role, *flags, ready="/readyz", **variables):
    start("y", *flags, **variables)
    require(f"y is no {role}",
            lambda: listed("y").get("role") == role and ask(url("y") + ready)[0] == 200)
    yield
    if listed("y"):
        require("y is not removed", lambda: tool("members", "remove", "y")[0] == 0)
    kill("y")
    shutil.rmtree(SCRATCH / "y")


@contextlib.contextmanager
def learner():
    require("no learner is announced", lambda: ask(
        f"{url('a')}/v3/cluster/member/add",
        {"peerURLs": ["http://y:2380"], "isLearner": True})[0] == 200)
    with fourth_member("learner"):
        yield "y"


@contextlib.contextmanager
def unpromoted():
    """A learner that is to vote, but has too little free space to stand in for a dead voter."""
    mount_disk("y", 20)
    with dead(), fourth_member("learner", ready="/readyz/majority"):
        yield "y"
        suite.check("unpromoted: it has stayed a learner", listed("y")["role"] == "learner",
                    tool("members"))


@contextlib.contextmanager
def witness():
    with fourth_member("voter", "--witness", "--witness-log-bytes", 4 << 20):
        yield "y"


@contextlib.contextmanager
def removed():
    with fourth_member("voter", **LINGERING):
        require("y is not removed", lambda: tool("members", "remove", "y")[0] == 0)
        require("y does not know of its removal",
                lambda: cluster.last_object(ask(f"{url('y')}/v1/members")[1]).get("members") == [])
        check_refusal("y", "removed")
        yield "y"


KINDS = (dead, frozen, cut_off, isolated, stopping, learner, unpromoted, witness, removed,
         disk_full)


# ---- Running the rows

@contextlib.contextmanager
def empty_store():
    """The target of a migration."""
    single = cluster.Cluster(1, scratch=tempfile.mkdtemp(dir=SCRATCH)).start_all().wait_ready()
    yield single.endpoint(0)
    single.members[0].kill()
    shutil.rmtree(single.folder, ignore_errors=True)


def run_row(name, number, variables):
    """What is wrong; "": nothing."""
    row = ROWS[name]
    variables = {**variables, "K": f"k{number}k", "N": str(number)}
    try:
        status, out, err = cluster.run(["bash", "-c", FUNCTIONS + row.script], cwd=SCRATCH,
                                       env=cluster.environment(**variables))
    except subprocess.TimeoutExpired as late:
        return f"it does not end: {late.stdout} {late.stderr}"
    is_right = status == 0 and re.search(row.shows, out, re.MULTILINE)
    logged = [line for line in machines["a"].path("tenured.log").read_text().splitlines()
              if variables["K"] in line]
    return "" if is_right else "\n".join([f"status {status}", out[-600:] + err[-600:], *logged])


def try_kind(kind):
    numbers = {name: 100 * KINDS.index(kind) + i + 1 for i, name in enumerate(ROWS)}
    rows = {name: row for name, row in ROWS.items() if re.search(os.environ.get("ROWS", ""), name)}
    await_health()
    with kind() as bad, empty_store() as empty:
        variables = {"BAD": f"{url(bad)},{SOUND}", "EMPTY": empty}

        def run_line(names):
            return [(name, run_row(name, numbers[name], variables)) for name in names]

        for wave in sorted({row.wave for row in rows.values()}):
            lines = {}
            for name, row in rows.items():
                if row.wave == wave:
                    lines.setdefault(row.line or name, []).append(name)
            with concurrent.futures.ThreadPoolExecutor(ROWS_AT_ONCE) as pool:
                for name, fault in itertools.chain(*pool.map(run_line, lines.values())):
                    suite.check(f"{kind.__name__}: {name}", not fault, fault)


def check_rows():
    usage = cluster.run([TENURE, "--help"])[1]
    commands = re.findall(r"^  ([a-z][a-z-]*)", usage[usage.index("\nCommands"):], re.MULTILINE)
    calling = {command for command in commands if re.search(
        r"^  --\S+ HOST:PORT,\.\.\. +client ports", cluster.run([TENURE, command, "--help"])[1],
        re.MULTILINE)}
    covered = {name.split()[0] for name in ROWS} - {"python"}
    suite.check("each command with endpoints has a row", calling == covered, calling ^ covered)


def check_no_repetition():
    """Both endpoints are one server, which takes each change and loses its answer."""
    changes = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"groups": [{"group": 1, "mode": "leased"}]}')

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if self.path != "/v3/session/open":
                changes.append(body)

        def log_message(self, *_):
            pass

    with socketserver.TCPServer((f"10.0.0.{hosts.TEST_NUMBER}", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        at = ":".join(map(str, server.server_address))
        for words in ("put k v", "unlock --force k", "hand-over k --to a", "leader drop",
                      "members add z z:2380", "members cancel z", "groups cancel 1"):
            changes.clear()
            said = cluster.run([TENURE, *words.split(), "--endpoints", f"{at},{at}"])[2]
            suite.check(f"without an answer, it is not repeated: {words}",
                        len(changes) == 1 and "may have been done" in said, f"{changes} {said}")
        server.shutdown()


def check_list_that_is_behind():
    """A single server plays a member that has not learned of an announcement yet."""
    with empty_store() as behind:
        for verb in ("remove", "cancel"):
            require("z is not announced",
                    lambda: not listed("z") and tool("members", "add", "z", "z:2380")[0] == 0)
            status, out, said = cluster.run([TENURE, "members", verb, "z", "--json",
                                             "--endpoints", f"{behind},{SOUND}"])
            suite.check(f"members {verb} goes on to a member that knows the name",
                        status == 0 and cluster.last_object(out)["node"] > 0, out + said)
    require("z does not leave", lambda: not listed("z"))


def main():
    check_rows()
    check_no_repetition()
    KEY.write_text(os.urandom(32).hex())
    KEY.chmod(0o600)
    mount_disk("x", 200)
    cluster.run([TENURE, "init", "--name", "a", "--data-dir", str(SCRATCH / "a")])
    for name in "abx":
        # Else the kernel hands several packets to the bridge as one, whatever its MTU.
        hosts.ip_batch(["link set eth0 gso_max_segs 1"], machines[name].prefix)
        start(name)
    await_health()
    for words in ("user add root:secret", "user grant root root"):
        require(words, lambda words=words: tool(*words.split())[0] == 0)
    check_list_that_is_behind()
    for kind in KINDS:
        if re.search(os.environ.get("ONLY", ""), kind.__name__):
            try_kind(kind)


cluster.play(main, suite, SCRATCH)
