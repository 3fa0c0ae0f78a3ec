"""The guides for containers, typed as printed. podman.test.py and docker.test.py run them.

Each recipe begins without containers and volumes. An argument selects recipes by their name.
"""
import json
import os
import pathlib
import re
import shlex
import signal
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "house"), str(HERE.parent / "recipes")]
import engine  # noqa: E402
import tap  # noqa: E402
from box import cluster  # noqa: E402
from engine import attempt, expect, shell  # noqa: E402
from pages import page, replaced  # noqa: E402

DOCKER = page("guides/docker.md#run-a-server")
COMPOSE = page("guides/docker.md#run-three-members-with-docker-compose")
BACKUP = page("guides/docker.md#back-up-restore-and-recover")
RUN = DOCKER.block("docker run -d")
REMOVE = DOCKER.inline("docker stop tenure && docker rm tenure")
UNPRIVILEGED = DOCKER.inline("--user 65532:65532")
NO_CAPABILITIES = DOCKER.inline("--cap-drop ALL")
PORTS = (2379, 22379, 32379)
NEEDED_WARNINGS = ("without TLS",)


def eventually(holds, otherwise):
    expect(cluster.wait_for(lambda: holds() or time.sleep(0.3), engine.PATIENCE), otherwise)


def await_ready(*ports):
    for port in ports:
        eventually(lambda: attempt(f"curl -sf -m 20 127.0.0.1:{port}/readyz")[0] == 0,
                   f"127.0.0.1:{port} is not ready")


def from_host(words, port=2379):
    return shell(f"{shlex.quote(cluster.TENURE)} {words} --endpoints 127.0.0.1:{port} "
                 "--timeout 60s").strip()


def next_token():
    return int(shell(f"{shlex.quote(cluster.TENURE)} lock job -- printenv TENURE_LOCK_TOKEN"))


def expect_value(value, *ports):
    await_ready(*ports)
    for port in ports:
        found = from_host("get /key", port)
        expect(found == value, f"port {port} has {found!r}, not {value!r}")


def with_options(lines, options):
    return replaced(lines, "docker run ", f"docker run {options} ")


def volume_path(name):
    return pathlib.Path(shell(f"docker volume inspect -f '{{{{.Mountpoint}}}}' {name}").strip())


def expect_warnings(*expected):
    lines = re.findall(r"(?m)^\S+ (?:warning|error) .*", shell("docker logs tenure 2>&1"))
    expect(len(lines) == len(expected) and all(map(str.__contains__, lines, expected)),
           f"the warnings are {lines}, and should be {expected}")


def crash(container):
    """Kills the server, which is the child of the container's process 1."""
    first = shell(f"docker inspect -f '{{{{.State.Pid}}}}' {container}").strip()
    server = pathlib.Path(f"/proc/{first}/task/{first}/children").read_text().split()[0]
    os.kill(int(server), signal.SIGKILL)
    eventually(lambda: not cluster.is_alive(int(first)), "the container outlives its server")


@DOCKER.tests()
def a_single_server_keeps_its_data():
    shell(RUN)
    await_ready(2379)
    out = shell(DOCKER.block("tenure put"))
    expect(out.strip() == DOCKER.outputs[0].strip(), out)
    expect_warnings(*NEEDED_WARNINGS)
    from_host("put /key kept")
    token = next_token()
    crash("tenure")
    expect_value("kept", 2379)
    shell(REMOVE + "\n" + RUN)
    expect_value("kept", 2379)
    expect_warnings(*NEEDED_WARNINGS)
    expect(next_token() > token, "the fencing tokens have restarted")


@DOCKER.tests("Run it without root")
def a_new_volume_serves_each_user():
    for options in (UNPRIVILEGED, "--user 65532", NO_CAPABILITIES):
        shell(with_options(RUN, f"{options} {DOCKER.inline('--read-only')}"))
        await_ready(2379)
        from_host("put /key written")
        expect_warnings(*NEEDED_WARNINGS)
        shell("docker exec tenure tenure get /key")
        engine.remove_all()


def a_volume_that_root_owns_keeps_working():
    """The image of 0.4.0 had no /data, so its volumes belong to root and have the mode 755."""
    shell("docker volume create tenure")
    server = cluster.start([cluster.TENURED, "--data-dir", volume_path("tenure"), "--log-level",
                            "error"])
    await_ready(2379)
    from_host("put /key former")
    server.terminate()
    server.wait(engine.PATIENCE)
    shell(with_options(RUN, NO_CAPABILITIES))
    expect_value("former", 2379)
    from_host("put /key later")


@DOCKER.tests("Run a member of a cluster")
def members_with_a_mounted_key_form_a_cluster():
    shell("(umask 077; od -An -tx1 -N32 /dev/urandom | tr -d ' \\n' >cluster.key)\n"
          "chown 65532 cluster.key\ndocker network create members")
    for name, port in zip(("m1", "m2", "m3"), PORTS):
        shell(f"docker run -d --name {name} --network members {UNPRIVILEGED} --entrypoint etcd "
              f"-p 127.0.0.1:{port}:2379 -v {name}:/data -v $PWD/cluster.key:/cluster.key:ro "
              f"-e {DOCKER.inline('TENURED_CLUSTER_KEY_FILE')}=/cluster.key -e TENURED_NAME={name} "
              "-e TENURED_PEERS=m1=m1:2380,m2=m2:2380,m3=m3:2380 "
              "-e TENURED_LISTEN_PEER=0.0.0.0:2380 -e TENURED_LISTEN_CLIENT=http://0.0.0.0:2379 "
              "tenured")
    await_ready(*PORTS)
    from_host("put /key shared")
    expect_value("shared", *PORTS)
    # Root without capabilities cannot give a file to the owner of a volume.
    shell("chown 0 cluster.key\n"
          f"docker run --rm {NO_CAPABILITIES} --network members -v client:/data "
          "-v $PWD/cluster.key:/cluster.key:ro --entrypoint tenure tenured "
          "cert root --cluster-key-file /cluster.key --out /data")


@BACKUP.tests("A single server")
def a_single_server_is_restored():
    shell(RUN)
    await_ready(2379)
    from_host("put /key saved")
    shell(BACKUP.block("--verify"))
    from_host("put /key later")
    # Root restores, and cannot know which user the server will have.
    for options in (UNPRIVILEGED, NO_CAPABILITIES):
        shell(BACKUP.block("docker run --rm -i"))
        shell(replaced(with_options(RUN, options), "-v tenure:/data",
                       BACKUP.inline("-v tenure-restored:/data")))
        expect_value("saved", 2379)
        from_host("put /key later")
        shell(f"{REMOVE}\ndocker volume rm tenure-restored\n{RUN}")


def await_three_voters():
    members = COMPOSE.block("tenure members")
    await_ready(*PORTS)
    eventually(lambda: len(re.findall(r"(?m)^[abc] .* voter", attempt(members)[1])) == 3,
               "there are no three voters")


@COMPOSE.tests()
def compose_runs_a_cluster():
    shell(COMPOSE.block("docker load"))
    await_three_voters()
    volumes = shell("docker volume ls -q").split()
    expect(sorted(volumes) == ["tenure_a", "tenure_b", "tenure_c"], f"the volumes are {volumes}")
    shell(COMPOSE.inline("docker compose stop c"))
    from_host("put /key without-c")
    shell(COMPOSE.inline("docker compose start c"))
    expect_value("without-c", *PORTS)
    crash("tenure-a-1")
    expect_value("without-c", *PORTS)
    shell(COMPOSE.inline("docker compose down") + "\n" + COMPOSE.block("docker load"))
    expect_value("without-c", *PORTS)
    shell(COMPOSE.inline("docker compose down -v"))
    expect(not shell("docker volume ls -q").split(), "a volume is left")


@BACKUP.tests("Three members with Compose")
def compose_is_restored_and_recovered():
    shell(COMPOSE.block("docker load"))
    await_ready(*PORTS)
    from_host("put /key saved")
    shell(BACKUP.block("compose exec -T"))
    from_host("put /key later")
    shell(BACKUP.block("down -v"))
    await_three_voters()
    expect_value("saved", *PORTS)
    from_host("put /key survives")
    shell("docker compose rm -sf b c\ndocker volume rm tenure_b tenure_c")
    # Only `recover` gets the answer.
    shell(replaced(BACKUP.block("recover /data"), "docker compose run --rm --entrypoint",
                   "echo yes | docker compose run --rm --entrypoint"))
    await_three_voters()
    expect_value("survives", *PORTS)
    shell("docker compose exec -T a tenure backup --verify - <before-recovery.backup\n"
          "docker compose down")


def files_of(name):
    """Each path of an image, with its kind, mode and owner."""
    shell(f"skopeo copy -q containers-storage:{name} oci:layout:image\n"
          f"umoci unpack --image layout:image bundle")
    return shell("find bundle/rootfs -mindepth 1 -printf '%P %M %U:%G\\n' | sort\nrm -r bundle")


def podman_builds_the_same_image():
    containerfile = shlex.quote(str(cluster.SOURCE / "packaging/Containerfile"))
    shell(f"podman build -f {containerfile} -t built {shlex.quote(str(cluster.BUILD / 'image'))}")
    shipped, built = files_of(engine.image.NAME), files_of("localhost/built")
    expect(shipped == built, f"tools/image.sh makes\n{shipped}and Podman\n{built}")
    shipped, built = ([one["Config"][key] for key in ("Env", "Volumes", "Entrypoint")]
                      for one in json.loads(shell("podman image inspect tenured built")))
    expect(shipped == built, f"tools/image.sh sets {shipped}, and Podman {built}")


RECIPES = [a_single_server_keeps_its_data, a_new_volume_serves_each_user,
           a_volume_that_root_owns_keeps_working, members_with_a_mounted_key_form_a_cluster,
           a_single_server_is_restored, compose_runs_a_cluster, compose_is_restored_and_recovered]


def play(engine_name, recipes):
    engine.start(engine_name)
    suite = tap.Suite()
    shell(DOCKER.block("docker load"))
    for recipe in recipes:
        if not all(word in recipe.__name__ for word in sys.argv[1:]):
            continue
        try:
            recipe()
            suite.check(recipe.__name__, True)
        except engine.Failure as failure:
            suite.check(recipe.__name__, False, f"{failure}\n{engine.logs()}")
        engine.remove_all()
    sys.exit(suite.finish())
