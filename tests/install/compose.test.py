#!/usr/bin/env python3
"""compose.yaml keeps each member's data in the volume that former releases have named.

It needs no engine. tests/hosts has the tests with Docker Compose.
"""
import json
import pathlib
import re
import sys

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / folder)
                for folder in ("house", "cluster/support")]
import cluster  # noqa: E402
import tap  # noqa: E402

# Debian's own Python has the module yaml, which another one in the PATH may lack.
READ_YAML = ["/usr/bin/python3", "-c",
             "import json, sys, yaml; json.dump(yaml.safe_load(open(sys.argv[1])), sys.stdout)"]
suite = tap.Suite()
status, out, err = cluster.run([*READ_YAML, cluster.SOURCE / "packaging/compose.yaml"])
if "No module named" in err:
    suite.skip("compose.yaml", "it is read with python3-yaml: install it")
elif suite.check("compose.yaml is YAML", status == 0, err):
    file = json.loads(out)
    containerfile = (cluster.SOURCE / "packaging/Containerfile").read_text()
    data = re.search(r"(?m)^ENV TENURED_DATA_DIR=(.*)", containerfile)[1]
    suite.check("the volumes are tenure_a, tenure_b and tenure_c",
                file["name"] == "tenure" and file["volumes"] == dict.fromkeys("abc"), out)
    for name in "abc":
        # Only the long form: in "a:/data", Compose takes the letter for a drive of Windows.
        volumes = file["services"][name]["volumes"]
        suite.check(f"member {name} has its volume at {data}",
                    volumes == [{"type": "volume", "source": name, "target": data}], volumes)
sys.exit(suite.finish())
