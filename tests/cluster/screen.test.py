#!/usr/bin/env python3
"""`tenure top` on a terminal: it shows the lock owner and the members, and restores the
terminal."""
import os
import pathlib
import select
import subprocess
import sys
import termios

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

suite = tap.Suite()
members = cluster.Cluster(3)
keyboard, terminal = os.openpty()
screen = bytearray()


def shows(text):
    def has_come():
        while select.select([keyboard], [], [], 0)[0]:
            screen.extend(os.read(keyboard, 65536))
        return text in screen
    return cluster.wait_for(has_come)


def main():
    members.start_all().wait_ready()
    cluster.start([cluster.TENURE, "lock", "job", "--endpoints", members.endpoint(0), "--",
                   "sleep", "60"], stderr=subprocess.DEVNULL)
    before = termios.tcgetattr(terminal)
    top = subprocess.Popen([cluster.TENURE, "top", "job", "--endpoints", members.endpoints],
                           stdin=terminal, stdout=terminal, env=cluster.environment())
    cluster.started.append(top)
    suite.check("it_draws_the_owner", shows(b"owned by \x1b[1;32mn1") and shows(b" ms"), screen)
    suite.check("keys_are_not_echoed", not termios.tcgetattr(terminal)[3] & termios.ECHO)
    members.members[2].terminate()
    suite.check("it_draws_a_member_that_has_gone", shows(b"gone") and shows(b"2 of 3 up"), screen)
    os.write(keyboard, b"q")
    suite.check("q_ends_it_and_puts_the_terminal_back",
                shows(b"\x1b[?1049l") and top.wait(cluster.PATIENCE) == 0
                and termios.tcgetattr(terminal) == before, screen[-500:])


cluster.play(main, suite, members.folder)
