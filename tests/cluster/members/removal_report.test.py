#!/usr/bin/env python3
"""What `tenure members remove b` says at its end, for each state of the other members."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import tap  # noqa: E402
from cluster import TENURE, run  # noqa: E402
from fake_server import FakeServer  # noqa: E402

suite = tap.Suite()


def member(name, role="voter", connected=True, conditions=()):
    return {"name": name, "node": ord(name), "role": role, "connected": connected,
            "troubles": conditions}


def remove(*others):
    server = FakeServer(None, other=(200, {"leaving": True, "gone": True}),
                        page={"version": 1, "level": 4, "members": [member("a"), *others]})
    status, out, err = run([TENURE, "members", "remove", "b", "--endpoints", server.endpoint])
    server.stop()
    if status != 0:
        raise RuntimeError(err)
    return out + err


for title, third, warns in [
        ("a_sound_learner", member("d", "learner", conditions=["backup"]), False),
        ("a_voter_with_a_full_disk", member("d", conditions=["disk_full"]), False),
        ("a_learner_with_a_full_disk", member("d", "learner", conditions=["disk_full"]), True),
        ("a_learner_that_is_behind", member("d", "learner", conditions=["disk_low", "behind"]),
         True),
        ("an_absent_follower", member("d", "follower", connected=False), True)]:
    said = remove(member("b"), third)
    suite.check(f"copies_beside_{title}", ("a has the only copy" in said) == warns, said)
said = remove(member("b"), member("c"))
suite.check("two_servers_get_a_warning", "tolerate no failure" in said, said)
said = remove(member("b"))
suite.check("a_connected_member_stops_by_itself", "stops by itself" in said, said)
said = remove(member("b", connected=False))
suite.check("an_absent_member_does_not", "by itself" not in said and "stop it" in said, said)
sys.exit(suite.finish())
