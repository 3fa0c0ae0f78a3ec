#!/usr/bin/env python3
"""`tenure top` on a terminal: it shows the lock owner, the members and the report, and restores
the terminal. Tables fit its width."""
import fcntl
import os
import pathlib
import re
import select
import signal
import struct
import subprocess
import sys
import termios

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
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


def on_terminal(*words, **variables):
    """In a process group of its own, as a shell's job. Otherwise it might not be stopped."""
    shows(b"")
    screen.clear()
    process = subprocess.Popen([cluster.TENURE, *words, "--endpoints", members.endpoints],
                               stdin=terminal, stdout=terminal, process_group=0,
                               env=cluster.environment(**{"NO_COLOR": "", **variables}))
    cluster.started.append(process)
    return process


def set_size(width, height):
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("4H", height, width, 0, 0))


def report_and_manners(before):
    key = "/folder/" + "k" * 90
    for name in (key, "/folder/other"):
        cluster.run([cluster.TENURE, "put", name, "v", "--endpoints", members.endpoints])
    set_size(50, 40)
    for words in (["du"], ["members"], ["locks"], ["top", "--once"]):
        status = on_terminal(*words).wait(cluster.PATIENCE)
        lines = shows(b"\n") and screen.decode().splitlines()
        table = [line for line in lines if "  " in line]
        suite.check(f"{words[0]}_fits_the_width", status == 0 and len(table) >= 2
                    and max(map(len, table)) <= 50, lines)
    piped = cluster.run([cluster.TENURE, "du", "--endpoints", members.endpoints])[1]
    suite.check("a_pipe_gets_whole_lines", key in piped, piped)
    set_size(100, 40)
    top = on_terminal("top", NO_COLOR="1")
    suite.check("without_a_name_it_has_the_report", shows(b"BUSIEST CLIENTS")
                and shows(b"/folder/") and shows(b"3 of 3 up"), screen)
    suite.check("no_color_is_obeyed", not re.search(rb"\x1b\[[\d;]*m", screen), screen)
    top.send_signal(signal.SIGTSTP)
    suite.check("ctrl_z_gives_the_terminal_back", shows(b"\x1b[?1049l")
                and os.WIFSTOPPED(os.waitpid(top.pid, os.WUNTRACED)[1])
                and termios.tcgetattr(terminal) == before, screen[-500:])
    screen.clear()
    top.send_signal(signal.SIGCONT)
    suite.check("it_goes_on_afterwards", shows(b"\x1b[?1049h") and shows(b"BUSIEST"), screen)
    os.write(keyboard, b"q")
    top.wait(cluster.PATIENCE)


def main():
    members.start_all().wait_ready()
    cluster.start([cluster.TENURE, "lock", "job", "--endpoints", members.endpoint(0), "--",
                   "sleep", "60"], stderr=subprocess.DEVNULL)
    before = termios.tcgetattr(terminal)
    cluster.wait_for(lambda: members.owner("job") is not None)
    report_and_manners(before)
    top = on_terminal("top", "job")
    suite.check("it_draws_the_owner", shows(b"owned by \x1b[1;32mn1") and shows(b" ms"), screen)
    suite.check("keys_are_not_echoed", not termios.tcgetattr(terminal)[3] & termios.ECHO)
    members.members[2].terminate()
    suite.check("it_draws_a_member_that_has_gone", shows(b"gone") and shows(b"2 of 3 up"), screen)
    suite.check("it_names_the_status_page",
                shows(f"status page: http://{members.endpoint(0)}/".encode()), screen)
    members.members[0].kill()
    suite.check("it_says_why_there_is_no_owner", shows(b"no owner\x1b[0m: no quorum")
                and shows(b"job: no quorum"), screen[-500:])
    suite.check("the_status_page_is_that_of_a_running_member",
                shows(f"status page: http://{members.endpoint(1)}/".encode()), screen[-500:])
    os.write(keyboard, b"q")
    suite.check("q_ends_it_and_puts_the_terminal_back",
                shows(b"\x1b[?1049l") and top.wait(cluster.PATIENCE) == 0
                and termios.tcgetattr(terminal) == before, screen[-500:])


cluster.play(main, suite, members.folder)
