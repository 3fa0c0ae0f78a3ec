"""A C service with threads and mTLS (client_service.c) meets orderly restarts of each member."""
import pathlib
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="restarted-service-"))
suite = tap.Suite()


def await_ready(members, index, variables):
    ask = [cluster.TENURE, "members", "--json", "--endpoints", members.endpoint(index)]

    def may_stop():
        listed = cluster.last_object(cluster.run(ask, env=variables)[1]).get("members", [])
        return listed and all(one["may_stop"] for one in listed)

    assert cluster.wait_for(may_stop, 2 * cluster.PATIENCE), members.log(index)


def restart(threads, restarts, seconds):
    if not cluster.certify(SCRATCH):
        suite.skip("restarts", "no openssl here")
        return
    members = cluster.Cluster(3, lease=None, scratch=SCRATCH, flags=[
        "--client-ca", SCRATCH / "ca.pem", "--client-cert", SCRATCH / "node.pem",
        "--client-key", SCRATCH / "node.key"]).start_all()
    variables = cluster.environment(
        TENURE_ENDPOINTS=members.endpoints, TENURE_CA=str(SCRATCH / "ca.pem"),
        TENURE_CERT=str(SCRATCH / "client.pem"), TENURE_KEY=str(SCRATCH / "client.key"))
    await_ready(members, 0, variables)
    with open(SCRATCH / "faults", "w") as faults:
        service = subprocess.Popen(
            [cluster.BUILD / "tests/client_service", str(threads), str(seconds)], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=faults, env=variables)
    cluster.started.append(service)

    def writes():
        print(file=service.stdin, flush=True)
        return service.stdout.readline()

    statuses = []
    while len(statuses) < restarts and (puts := writes()):
        index = len(statuses) % 3
        members.members[index].terminate()
        statuses.append(members.members[index].wait(cluster.PATIENCE))
        members.start(index)
        await_ready(members, index, variables)
    service.communicate(timeout=3 * cluster.PATIENCE)
    print(f"# {threads} threads, {len(statuses)} restarts, {puts.strip()}")
    suite.check("each_member_stops_in_order", statuses == [0] * restarts, statuses)
    suite.check("no_write_is_unknown_no_lock_is_lost_and_the_watch_has_no_gap",
                service.returncode == 0, (SCRATCH / "faults").read_text()[:4000])


def play(threads, restarts, seconds):
    """`seconds`: the time limit of each put."""
    cluster.play(lambda: restart(threads, restarts, seconds), suite, SCRATCH)
