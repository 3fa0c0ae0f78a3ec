"""Five members of programs/repair_member.py, and the tool for them."""
import json
import pathlib
import shlex
import subprocess
import sys

import cluster
from cluster import wait_for

ROOT = pathlib.Path(__file__).resolve().parents[3]
NAMES = "abcde"


class Members:
    def __init__(self, scratch, places, state_bytes=1000, checkpoint_log_bytes=None):
        """`places` has the members of each group, such as "cde"."""
        self.scratch, self.places = scratch, places
        self.members = {name: cluster.Member(scratch, name) for name in NAMES}
        self.endpoints = {name: one.endpoint for name, one in self.members.items()}
        peers = ",".join(f"{name}=127.0.0.1:{one.peer}" for name, one in self.members.items())
        self.folder = scratch / "operator"
        self.folder.mkdir()
        for name in NAMES:
            options = {"name": name, "peers": peers, "data_dir": str(self.data(name)),
                       "listen_client": self.endpoints[name], "table": ["leader=2s"],
                       "state_bytes": state_bytes, "checkpoint_log_bytes": checkpoint_log_bytes}
            (scratch / name).mkdir(exist_ok=True)
            self.members[name].launch(
                [sys.executable, "-B", ROOT / "tests/cluster/programs/repair_member.py",
                 json.dumps(options), json.dumps([list(one) for one in places])],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                env=cluster.environment(PYTHONPATH=str(ROOT / "python"),
                                        LD_LIBRARY_PATH=str(cluster.BUILD / "lib")))

    def data(self, name):
        return self.scratch / name / "data"

    def ask(self, name, *call):
        """The result, or None after an error."""
        print(json.dumps(call), file=self.members[name].process.stdin, flush=True)
        return json.loads(self.members[name].process.stdout.readline())

    def must(self, name, *call):
        result = wait_for(lambda: self.ask(name, *call), 60)
        assert result, (call, self.members[name].log()[-3000:])
        return result

    def lose(self, names):
        for name in names:
            self.members[name].kill()

    def tool(self, command, typed="", folder=None):
        """The status, standard output, and both outputs together."""
        status, out, err = cluster.run(
            [cluster.TENURE, *shlex.split(command)[1:]], 900, typed, cwd=folder or self.folder,
            env=cluster.environment(TENURE_ENDPOINTS=",".join(self.endpoints.values())))
        return status, out, out + err

    def groups(self):
        listed = json.loads(self.tool("tenure groups --json")[1]).get("groups", [])
        return {one["group"]: one for one in listed if one["group"] < len(self.places)}

    def placed(self):
        return {number: "".join(sorted(one["name"] for one in group["members"]))
                for number, group in self.groups().items()}

    def without_quorum(self):
        return [number for number, group in self.groups().items()
                if (group["obstacle"] or {}).get("name") == "no_quorum"]
