"""A replicated dict: `dictionary.py NAME PEERS`. Type KEY=VALUE to set a key, or KEY to get it."""
import json
import sys
import tenure_node


class Dictionary(dict[str, str]):
    def execute(self, value: bytes) -> None: self.update([value.decode().partition("=")[::2]])
    def save(self) -> bytes: return json.dumps(self).encode()

    def load(self, state: bytes) -> None:
        self.clear()
        self.update(json.loads(state))


with tenure_node.Node(name=sys.argv[1], peers=sys.argv[2], admission_wait=600) as node:
    group = node.group(keys := Dictionary())
    for line in map(str.strip, sys.stdin):
        print(group.propose(line.encode()) if "=" in line else group.read(lambda: keys.get(line)))
