"""Drives programs/shard_member.c, a member with any number of groups."""
import subprocess

import cluster

PROGRAM = cluster.BUILD / "tests" / "shard_member"


class ShardMember(cluster.Member):
    def __init__(self, folder, name, *flags, program=PROGRAM, **more):
        super().__init__(folder, name, *flags, program=program, **more)

    def start(self, *flags, **options):
        return super().start(*flags, stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options)

    def do(self, verb, groups, *words):
        """The command's result in each of the groups."""
        self.process.stdin.write("".join(f"{verb} {group} {' '.join(words)}\n" for group in groups))
        self.process.stdin.flush()
        answers = [self.process.stdout.readline().split() for _ in groups]
        assert all(one[:1] == ["TN_OK"] for one in answers), (answers, self.log()[-3000:])
        return [int(one[1]) for one in answers if verb not in ("open", "delete")]
