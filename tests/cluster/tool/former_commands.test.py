#!/usr/bin/env python3
"""Scripts that were written for release c710730 still work: its commands, environment variables and
output fields are kept."""
# timeout: 120
import json
import os
import pathlib
import pty
import re
import signal
import subprocess
import sys
import tempfile
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from cluster import TENURE  # noqa: E402
from fake_server import FakeServer, granted  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="former-"))
suite = tap.Suite()


def tenure(one, *words, **variables):
    return cluster.run([TENURE, *words], env={
        **cluster.environment(), "TENURE_ENDPOINTS": one.endpoint(0), **variables})


def on_terminal(one, *words):
    """What the command prints to standard error, if that is a terminal."""
    reader, writer = pty.openpty()
    subprocess.run([TENURE, "--endpoints", one.endpoint(0), *words], stderr=writer, check=False,
                   stdout=subprocess.DEVNULL, env=cluster.environment(), timeout=cluster.PATIENCE)
    os.write(writer, b"END")
    said = b""
    while not said.endswith(b"END"):
        said += os.read(reader, 4096)
    os.close(reader)
    os.close(writer)
    return said[:-3].decode()


def hold(one, scratch):
    show = 'echo "$TENURE_NAME $TENURE_ENDPOINT ${TENURE_TABLE-none} $TENURE_TOKEN"'
    got = tenure(one, "hold", "a/b", "--", "sh", "-c", f"{show}; echo $TENURE_LOCK_TOKEN")
    words = got[1].split()
    suite.check("hold_sets_the_former_variables", len(words) == 5 and words[3] == words[4] and
                words[:3] == ["a/b", one.endpoint(0), "none"] and int(words[3]) > 0, got)
    suite.check("hold_prints_nothing_for_cron", got[0] == 0 and got[2] == "", got)
    said = on_terminal(one, "hold", "h", "--", "true")
    suite.check("hold_names_lock_on_a_terminal", "now called tenure lock" in said, said)

    got = tenure(one, "hold", "out", "--", TENURE, "hold", "in", "--", "sh", "-c", show)
    suite.check("the_inner_hold_counts", got[1].startswith("in "), got)
    got = tenure(one, "hold", "out", "--", TENURE, "lock", "in", "--", "sh", "-c", show)
    suite.check("an_inner_lock_keeps_the_variables", got[1].startswith("out "), got)
    init = [TENURE, "init", "--json", "--data-dir", str(scratch / "member")]
    got = tenure(one, "hold", "job", "--", *init)
    suite.check("the_lock_does_not_name_a_member", got[0] == 2 and "--name" in got[2], got)
    got = tenure(one, "hold", "job", "--", "env", "TENURE_NAME=own", *init)
    suite.check("a_script_may_still_name_one", got[0] == 0 and '"own"' in got[1], got)
    got = tenure(one, "hold", "job", "--", TENURE, "init", "--name", "a", "--data-dir",
                 str(scratch / "single"))
    suite.check("init_shows_the_start_of_a_single_server",
                f"tenured --name a --data-dir {scratch / 'single'}\n" in got[1], got)


def acquire_and_release(one):
    got = tenure(one, "acquire", "door", "--ttl", "10m", "--wait", "30s")
    grant = re.fullmatch(r"holding (\w+)\ntoken [1-9]\d*\nvalid \d+ ms\n", got[1])
    suite.check("acquire_prints_three_lines", got[0] == 0 and grant is not None, got)
    got = tenure(one, "--json", "acquire", "door")
    suite.check("acquire_does_not_wait",
                got[0] == 3 and cluster.last_object(got[1]).get("error") == "held", got)
    got = tenure(one, "acquire", "door", "--keep")
    suite.check("nor_with_keep", got[0] == 3 and "Use --wait" in got[2], got)
    got = tenure(one, "acquire", "door", "--wait", "100ms")
    suite.check("a_wait_ends_with_124", got[0] == 124, got)
    got = tenure(one, "acquire", "door", "--detach")
    suite.check("later_options_are_refused", got[0] == 2 and "no such option" in got[2], got)
    look(one)
    got = tenure(one, "release", grant.group(1) if grant else "0")
    suite.check("release_prints_released", got[:2] == (0, "released\n"), got)

    with subprocess.Popen([TENURE, "acquire", "door", "--keep", "--wait", "30s", "--endpoints",
                           one.endpoint(0)], stdout=subprocess.PIPE, text=True,
                          env=cluster.environment()) as keeper:
        first = keeper.stdout.readline()
        status = tenure(one, "acquire", "door")[0]
        keeper.send_signal(signal.SIGTERM)
        rest = keeper.stdout.read()
    suite.check("keep_holds_until_a_signal", first.startswith("holding ") and status == 3 and
                rest.endswith("ms\nreleased\n") and keeper.returncode == 0, first + rest)


def look(one):
    """Checks the commands that show locks, while "door" is locked."""
    got = tenure(one, "leases", "--prefix", "do")
    suite.check("leases_prints_the_former_table", re.fullmatch(
        r"NAME +STATE +OWNER +TOKEN +LEFT +HOLDER\ndoor .* a client at \S+\n", got[1]), got)
    got = tenure(one, "leases", "--json", TENURE_PREFIX="do")
    names = [lock["name"] for lock in cluster.last_object(got[1]).get("leases", [])]
    suite.check("and_the_former_field", names == ["door"], got)
    for words in ([], ["--prefix=do"], ["--table", "names", "door"]):
        got = tenure(one, "watch", "--duration", "1s", *words)
        suite.check(f"watch {' '.join(words)}: shows locks", got[0] == 0 and re.search(
            r"^door is owned by \S+, token \d+, for \d+ ms more; held by", got[1], re.M), got)
    got = tenure(one, "watch", "door", "--duration", "200ms")
    suite.check("watch_with_a_name_is_for_keys", got == (0, "", ""), got)
    said = on_terminal(one, "watch", "door", "--duration", "200ms")
    suite.check("a_person_gets_a_hint", "tenure locks --watch" in said, said)
    got = tenure(one, "watch", "door", "--duration", "200ms", TENURE_REV="x")
    suite.check("a_mistake_does_not_turn_it_to_locks", got[0] == 2, got)


def log(one, scratch):
    plain = tenure(one, "log", "verify", str(scratch))
    got = tenure(one, "log", "verify", str(scratch), "--endpoints", "a:1", "--timeout=1s")
    suite.check("log_takes_options_for_servers", got == plain and got[0] != 2, got)


def fields(one):
    def get(path):
        with urllib.request.urlopen(f"http://{one.endpoint(0)}{path}",
                                    timeout=cluster.PATIENCE) as answer:
            return answer.read().decode()

    health = json.loads(get("/health"))
    suite.check("health_has_both_fields", health == {"health": "true", "healthy": True}, health)
    status = json.loads(get("/v1/status"))
    suite.check("the_restart_wait_has_both_names", all(
        part.get("quarantine_ms") == part["restart_wait_ms"]
        for part in [status, *status["tables"]]), status)
    metrics = dict(re.findall(r"^(\w+) (\S+)$", get("/metrics"), re.M))
    for former, present in (("tenure_quarantine_seconds", "tenure_restart_wait_seconds"),
                            ("tenure_lease_quarantined_total", "tenure_lease_waiting_total")):
        suite.check(former, metrics.get(former) == metrics[present], metrics.get(former))


def long_wait():
    """A server limits each wait to one day, so the tool must repeat its request."""
    server = FakeServer(lambda number, _: (200, granted()) if number == 3
                        else (504, {"error": "timeout", "message": "it was locked all the time"}))
    status, out, err = cluster.run([TENURE, "acquire", "--wait", "72h", "x", "--endpoints",
                                    server.endpoint])
    suite.check("acquire_asks_again_until_its_wait_is_over", status == 0 and "token 7" in out, err)
    status, _, err = cluster.run([TENURE, "acquire", "--wait", "300ms", "x", "--endpoints",
                                  server.endpoint])
    suite.check("and_no_longer", status == 124, err)
    server.stop()


def main():
    one = cluster.Cluster(1, lease=None, flags=("--table", "names=4s", "--table", "leader=1s"),
                          scratch=tempfile.mkdtemp(prefix="one-", dir=SCRATCH))
    one.start_all().wait_ready()
    hold(one, SCRATCH)
    acquire_and_release(one)
    long_wait()
    log(one, SCRATCH)
    fields(one)


cluster.play(main, suite, SCRATCH)
