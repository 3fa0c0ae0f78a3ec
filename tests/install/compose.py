#!/usr/bin/env python3
"""The services of a compose file form a cluster, with the programs of the image.

    compose.py COMPOSE_FILE IMAGE_CONFIG ROOTFS          release.sh calls it

This stands in for a container engine. Each service has a host of its name. Its command is process 1
in a read-only copy of the image's files, with the variables of image and service, and with its
volumes. A published port is the container's port at the host's address. Capabilities, the system
call filter and the restart policy are not simulated.
"""
import json
import pathlib
import re
import shlex
import shutil
import sys
import tempfile

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / folder)
                for folder in ("house", "cluster")]
import cluster  # noqa: E402
import hosts  # noqa: E402
import tap  # noqa: E402

PATIENCE = 120
# Another key may change how the server starts. Implement it before you add it here.
KNOWN_KEYS = {"image", "pull_policy", "restart", "stop_grace_period", "read_only", "cap_drop",
              "command", "environment", "ports", "volumes"}
# Debian's own Python has the module yaml, which another one in the PATH may lack.
READ_YAML = ["/usr/bin/python3", "-c",
             "import json, sys, yaml; json.dump(yaml.safe_load(open(sys.argv[1])), sys.stdout)"]
suite = tap.Suite()


class Container:
    def __init__(self, host, service, image, folder):
        self.host, self.service, self.image, self.folder = host, service, image, folder
        self.root = self.process = None

    def command(self, words):
        mounts = [(self.root, ""), ("/dev/null", "/dev/null"), ("/etc/hosts", "/etc/hosts")]
        for volume in self.service["volumes"]:
            name, target = volume.split(":")
            (self.folder / name).mkdir(exist_ok=True)
            (self.root / target[1:]).mkdir(exist_ok=True)
            mounts.append((self.folder / name, target))
        steps = [["mount", "--bind", str(source), f"{self.root}{target}"]
                 for source, target in mounts]
        variables = [f"{name}={value}" for name, value in self.service["environment"].items()]
        steps += [["mount", "-o", "remount,bind,ro", str(self.root)],
                  ["exec", "env", "-i", *self.image["Env"], *variables, shutil.which("unshare"),
                   "--pid", "--fork", "--kill-child", f"--root={self.root}", "--mount-proc",
                   *words]]
        return ["unshare", "--mount", "sh", "-c", " && ".join(map(shlex.join, steps))]

    def create(self, rootfs):
        """A new container, which has nothing of a former one but the volumes."""
        self.root = pathlib.Path(tempfile.mkdtemp(dir=self.folder), "root")
        shutil.copytree(rootfs, self.root)
        for folder in ("proc", "dev", "etc"):
            (self.root / folder).mkdir()
        for file in ("dev/null", "etc/hosts"):
            (self.root / file).touch()
        words = [*self.image["Entrypoint"], *self.service.get("command", [])]
        self.process = self.host.start(self.command(words), log="log")

    def remove(self):
        self.host.crash()
        self.process.wait(PATIENCE)
        self.host.plug()

    def run(self, line):
        """Like `docker compose exec`. The output, or None after a failure."""
        status, out, _ = self.host.run(self.command(line.split()), seconds=PATIENCE)
        return out if status == 0 else None

    def endpoint(self):
        return f"{self.host.address}:{self.service['ports'][0].rpartition(':')[2]}"

    def is_ready(self):
        return cluster.run(["curl", "-sf", "-m", "20", f"http://{self.endpoint()}/readyz"])[0] == 0


def play(path, services, image, rootfs, folder):
    network = hosts.Network()
    containers = {name: Container(network.add(name), service, image, folder)
                  for name, service in services.items()}
    first, second, third = containers.values()

    def check(name, holds):
        logs = "\n".join(f"{one.host.name}: {one.host.path('log').read_text()}"
                         for one in containers.values())
        if not suite.check(name, holds, logs):
            sys.exit(suite.finish())

    def up():
        for one in containers.values():
            one.create(rootfs)
        return cluster.wait_for(lambda: all(one.is_ready() for one in containers.values()),
                                PATIENCE)

    def from_outside(container, line):
        return cluster.run([rootfs / "usr/local/bin/tenure", *line.split(), "--endpoints",
                            container.endpoint()], seconds=PATIENCE)[1]

    check("three_members_become_ready", up())
    name, line = re.search(r"docker compose exec (\w+) (.*)", path.read_text()).groups()
    check("the_command_in_the_comment_lists_three_voters", cluster.wait_for(
        lambda: (containers[name].run(line) or "").count("voter") == 3, PATIENCE))
    from_outside(first, "put key value")
    check("another_member_has_a_written_key", from_outside(second, "get key").strip() == "value")
    for one in containers.values():
        one.remove()
    check("new_containers_become_ready", up())
    check("the_volumes_have_kept_the_key", from_outside(third, "get key").strip() == "value")


def main(path, image, rootfs):
    hosts.enter()
    status, out, err = cluster.run([*READ_YAML, path])
    if "No module named" in err:
        hosts.skip("the compose file is read with python3-yaml: install it")
    services = json.loads(out)["services"] if status == 0 else {}
    if suite.check("three_services_use_only_known_keys", len(services) == 3 and all(
            set(service) <= KNOWN_KEYS for service in services.values()), out + err):
        play(path, services, json.loads(image.read_text())["config"], rootfs,
             pathlib.Path(tempfile.mkdtemp(dir=rootfs.parent)))
    return suite.finish()


if __name__ == "__main__":
    sys.exit(main(*map(pathlib.Path, sys.argv[1:])))
