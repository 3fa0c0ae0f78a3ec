"""The interface that scripts can use in a release: commands, flags, variables, routes, fields and
metrics.

interface.txt has one item per line. Its first word names the method of Interface that tests it. The
same methods selected the lines: guesses() collects candidates from a release's help and sources,
and record.py keeps each one that works with that release.
"""
import functools
import json
import re

from members import Members, cluster

UNKNOWN = "no-such-thing"
BAD_VALUE = "\x01"
PROGRAMS = ("tenured", "tenure", "tenure-sim")
LOCKER = "tenure lock"
# Commands whose environment variables are tested. A missing file makes each command exit after it
# has read them.
READERS = {"tenured": ["--config-file", UNKNOWN], "tenure status": ["--ca", UNKNOWN],
           LOCKER: ["--ca", UNKNOWN, "--wait=0", "job", "--", "true"]}
PAGES = ("/health", "/version", "/v1/status", "/v1/members", "/v1/groups", "/v1/who?name=none")


def flags_in(help_text):
    return re.findall(r"^  (--[a-z0-9-]+)", help_text, re.MULTILINE)


def fields_of(value, path=""):
    """The paths of all fields of a JSON value, as jq writes them."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield f"{path}.{key}"
            yield from fields_of(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from fields_of(inner, f"{path}[]")


class Interface:
    """The programs of a build, and a running cluster of three of its servers."""

    def __init__(self, build, members):
        self.build = build
        self.members = members

    def holds(self, line):
        kind, *words = line.split()
        return bool(getattr(self, kind)(*words))

    def run(self, program, *words, **variables):
        variables = {"TENURE_ENDPOINTS": self.members.endpoint("a"), **variables}
        _, out, err = cluster.run([self.build / "bin" / program, *words], cwd=self.members.folder,
                                  env=cluster.environment(**variables))
        return out + err

    def request(self, name, method, path, body=None):
        with self.members.send(name, method, path, body) as answer:
            return answer.status, answer.headers.get("Allow", ""), answer.read().decode()

    def command(self, *words):
        """Whether these words are accepted. Arguments are parsed from the left, so the error names
        the first unknown word. Two unknown flags are appended, because a flag may take one as its
        value."""
        return UNKNOWN in self.run(*words, f"--{UNKNOWN}", f"--{UNKNOWN}")

    def flag(self, *words):
        """A flag may work without being in the help."""
        return words[-1] in flags_in(self.help(*words[:-1])) or self.command(*words)

    def action(self, *words):
        """Whether the help lists this subcommand, as in `tenure lease grant`."""
        return words[-1] in re.findall(r"[\w-]+", self.help(*words[:-1]))

    def reads(self, *words):
        """Whether a bad value is refused with the variable's name. This cannot detect variables
        that accept any text."""
        *command, name = words
        return f"{name}:" in self.run(*command, *READERS[" ".join(command)], **{name: BAD_VALUE})

    def sets(self, *words):
        *command, name = words
        return name in self.variables_under(" ".join(command))

    def route(self, method, path):
        status, allowed, _ = self.request("a", "DELETE", path)
        return status == 405 and method in allowed

    def parameter(self, method, path, name):
        """Whether the route knows the parameter. The error names the first unknown one."""
        if method == "GET":
            return UNKNOWN in self.request("a", method, f"{path}?{name}=1&{UNKNOWN}=1")[2]
        return UNKNOWN in self.request("a", method, path, {name: 1, UNKNOWN: 1})[2]

    def field(self, path, name):
        return name in self.fields(path)

    def metric(self, name, *labels):
        return any(set(labels) <= set(seen[1:]) for seen in self.metrics() if seen[0] == name)

    @functools.cache
    def help(self, *command):
        text = self.run(*command, "--help")
        return self.run(*command, "--help-all") if "--help-all" in flags_in(text) else text

    @functools.cache
    def variables_under(self, command):
        """The cluster's lease time is so short that a stall of the machine could end the command
        before it has printed anything. So the lock is that of another server."""
        name = command.split()[1]
        server = Members(self.members.folder / name, ["a"],
                         self.members.address.replace("127.0.", "127.1.", 1))
        try:
            server.start_server("a", self.build, lease="10s")
            server.call("a", "/health")
            printed = self.run(*command.split(), name, "--", "env",
                               TENURE_ENDPOINTS=server.endpoint("a"))
        finally:
            server.crash()
        assert "TENURE_ENDPOINTS=" in printed, f"{command} has not run its command: {printed}"
        return re.findall(r"^(TENURE_\w+)=", printed, re.M)

    @functools.cache
    def fields(self, path):
        answers = [self.request(name, "GET", path) for name in self.members.names]
        return {field for status, _, text in answers if status == 200
                for field in fields_of(json.loads(text))}

    @functools.cache
    def metrics(self):
        """Each name with its labels. Only the leader has some of them."""
        text = "".join(self.request(name, "GET", "/metrics")[2] for name in self.members.names)
        return {(name, *re.findall(r'(\w+)="', labels))
                for name, labels in re.findall(r"^(\w+)(\{.*\})? ", text, re.M)}

    def look_again(self):
        """Clears the caches: some fields and metrics appear only when the cluster has settled."""
        self.fields.cache_clear()
        self.metrics.cache_clear()

    def guesses_of_help(self, *command):
        text, name = self.help(*command), " ".join(command)
        for flag in flags_in(text):
            if flag not in ("--help", "--help-all", "--version"):
                yield f"flag {name} {flag}"
            variable = flag[2:].upper().replace("-", "_")
            for prefix in (command[0].upper(), "ETCD") if name in READERS else ():
                yield f"reads {name} {prefix}_{variable}"
        for variable in self.variables_under(name) if name == LOCKER else ():
            if variable != "TENURE_ENDPOINTS":  # run() sets it
                yield f"sets {name} {variable}"
        if len(command) == 1:
            listed = re.search(r"(?ims)^commands.*?:\n(.*?)\n\n(?!.[^\n]*:\n  [a-z])", text)
            for one in re.findall(r"^  ([a-z][\w-]*)", listed[1] if listed else "", re.M):
                yield f"command {name} {one}"
                yield from self.guesses_of_help(*command, one)
        else:
            usage = re.search(rf"(?im)^usage: {name}(.*)$", text)[1]
            for word in re.findall(r"(?<![\w-])[a-z][a-z-]+", usage.replace("[options]", "")):
                yield f"action {name} {word}"

    def guesses(self, source):
        for program in PROGRAMS:
            yield from self.guesses_of_help(program)
        texts = [path.read_text() for path in source.glob("src/**/*routes.c")]
        names = {name for text in texts if "/v1/" in text
                 for name in re.findall(r'"([a-z_]+)"', text)}
        for word in {word for text in texts for word in re.findall(r'"([a-z0-9/-]+)"', text)}:
            path = word if word.startswith("/") else f"/v3/{word}"
            for method in ("GET", "POST"):
                yield f"route {method} {path}"
                if word.startswith("/") and self.route(method, path):
                    yield from (f"parameter {method} {path} {name}" for name in names)
        yield from (f"field {path} {field}" for path in PAGES for field in self.fields(path))
        yield from (f"metric {' '.join(words)}" for words in self.metrics())
