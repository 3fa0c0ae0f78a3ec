"""Types the commands of a page into one bash, as a reader does, and compares what they print."""
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / name)
             for name in ("cluster/support", "house")]
import cluster  # noqa: E402
import tap  # noqa: E402

NAMESPACES = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child",
              "--mount-proc"]
PATIENCE = 60
# A block of commands, and the block `text` that may follow it.
EXAMPLE = re.compile(r"^```\n(.*?)^```\n(?:\n?```text\n(.*?)^```$)?", re.MULTILINE | re.DOTALL)
# Tokens, port numbers that the kernel picks, and the version with its feature level and times.
VARIES = re.compile(r"\b\d{5,}\b|(?<= )\d+\.\d+\.\d+ +\d+(?: +(?:-|[\d.]+m?s))*$", re.MULTILINE)


def enter(*programs):
    """Starts the test again as process 1 of its own namespaces, so that it has the port 2379, and
    the kernel ends all that it has started. Skips it where that is impossible."""
    if os.getpid() != 1:
        needed = ("unshare", "curl", *programs)
        if not all(map(shutil.which, needed)) or cluster.run([*NAMESPACES, "true"])[0]:
            suite = tap.Suite()
            suite.skip("terminal", f"it needs {', '.join(needed)}, and namespaces")
            sys.exit(suite.finish())
        os.execvp("unshare", [*NAMESPACES, sys.executable, *sys.argv])
    cluster.loopback_up()


def is_as_shown(printed, shown):
    return VARIES.sub("N", printed).strip() == VARIES.sub("N", shown).strip()


class Shell:
    """One bash process. Its output and that of its jobs goes to a file."""

    def __init__(self, folder, **variables):
        self.output = folder / "output"
        self.status = folder / "status"
        with self.output.open("a") as output:
            self.process = subprocess.Popen(["bash"], stdin=subprocess.PIPE, stdout=output,
                                            stderr=output, text=True, cwd=folder,
                                            env=cluster.environment(**variables))
        self.begin = 0

    def type(self, line):
        """Returns the line's status, or None if the line does not end."""
        self.status.write_text("")
        self.process.stdin.write(f"{{ {line}\n}} </dev/null; echo $? >>'{self.status}'\n")
        self.process.stdin.flush()
        status = cluster.wait_for(self.status.read_text, PATIENCE)
        return int(status) if status else None

    def wait_until(self, command):
        return cluster.wait_for(lambda: self.type(f"{{ {command}; }} &>/dev/null") == 0, PATIENCE)

    def clear(self):
        self.begin = len(self.output.read_text())

    def printed(self):
        """The output since clear(), without bash's notes on killed jobs."""
        return re.sub(r"bash: line \d+: +\d+ Killed .*\n", "", self.output.read_text()[self.begin:])


def check_page(suite, shell, path, pauses):
    """Each block must print the block `text` below it, or else nothing.

    `pauses` maps the end of a line to a command that succeeds when a reader would go on, so that
    the page's `sleep` need not suffice on a busy machine."""
    examples = EXAMPLE.findall((cluster.SOURCE / path).read_text())
    suite.check(f"{path} has commands and output", any(shown for _, shown in examples))
    ends = "|".join(map(re.escape, pauses))
    for commands, shown in examples:
        shell.clear()
        pieces = re.split(rf"({ends})$", commands, flags=re.MULTILINE)
        has_ended = all(shell.type(f":\n{lines}{end}") is not None
                        and (not end or shell.wait_until(pauses[end]))
                        for lines, end in zip(pieces[::2], [*pieces[1::2], ""]))
        if not suite.check(commands.splitlines()[0].replace("#", ""),
                           has_ended and is_as_shown(shell.printed(), shown),
                           f"it prints:\n{shell.printed()}\nthe page shows:\n{shown}"):
            return
