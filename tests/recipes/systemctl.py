"""Stands in for systemctl on a host of the recipes, which has no systemd.

It reads the units in /etc/systemd/system with their drop-ins, and follows the settings for the
command, environment, credentials, directories, umask, readiness, reload, stop and restart. It
ignores the user and the sandbox. A timer is only enabled: the recipe starts the timer's service.

Each running service has a supervisor process and a folder in /run/units. The folder has the files
`supervisor` and `main` with process ids, and `status` once the main process has ended. The output
of a service is appended to /var/log/NAME.log.
"""
import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import time

UNITS = pathlib.Path("/etc/systemd/system")
LOADED = pathlib.Path("/run/loaded")  # the units as they were at the last daemon-reload
ENABLED = pathlib.Path("/etc/systemd/enabled")
MASKED = pathlib.Path("/etc/systemd/masked")
START_SECONDS = 90


class Service:
    def __init__(self, name):
        self.name = name.removesuffix(".service")
        self.folder = pathlib.Path("/run/units", self.name)
        self.credentials = pathlib.Path("/run/credentials", f"{self.name}.service")
        self.is_stopping = False
        template, at, instance = self.name.partition("@")
        file = f"{template}{at}.service"
        if not (LOADED / file).exists():
            reload_units()
        self.settings = []
        for path in [LOADED / file, *sorted(LOADED.glob(f"{file}.d/*.conf"))]:
            text = path.read_text()
            for short, long in (("%S", "/var/lib"), ("%L", "/var/log"), ("%i", instance),
                                ("%d", str(self.credentials)), ("%H", socket.gethostname())):
                text = text.replace(short, long)
            self.settings += assignments(text)

    def every(self, key):
        return [value for name, value in self.settings if name == key]

    def last(self, key, default=""):
        return [default, *self.every(key)][-1]

    def pid(self, role):
        with contextlib.suppress(FileNotFoundError, ValueError):
            return int((self.folder / role).read_text())
        return None

    def environment(self):
        variables = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
        variables.update(item for item in os.environ.items() if item[0].endswith("SAN_OPTIONS"))
        variables.update(assignments("\n".join(self.every("Environment"))))
        for name in self.every("EnvironmentFile"):
            path = pathlib.Path(name.lstrip("-"))
            if path.exists() or not name.startswith("-"):
                variables.update(assignments(path.read_text()))
        if self.last("Type") == "notify":
            variables["NOTIFY_SOCKET"] = str(self.folder / "notify")
        return variables

    def command(self):
        """The words of ExecStart, with each $NAME expanded and split."""
        variables = self.environment()
        return [part for word in shlex.split(self.last("ExecStart"))
                for part in (variables.get(word[1:], "").split() if word[0] == "$" else [word])]

    def make_directories(self):
        for key, base in (("State", "/var/lib"), ("Logs", "/var/log"), ("Runtime", "/run")):
            for name in self.every(f"{key}Directory"):
                path = pathlib.Path(base, name)
                # With DynamicUser, systemd moves the directory to private/, and leaves a link.
                if self.last("DynamicUser") == "yes" and base != "/run" and not path.is_symlink():
                    (path.parent / "private").mkdir(exist_ok=True)
                    if path.exists():
                        path.rename(path.parent / "private" / name)
                    path.symlink_to(f"private/{name}")
                path.resolve().mkdir(exist_ok=True)
                path.chmod(int(self.last(f"{key}DirectoryMode", "755"), 8))
        shutil.rmtree(self.credentials, ignore_errors=True)
        self.credentials.mkdir(parents=True)
        for credential in self.every("LoadCredential"):
            name, source = credential.split(":")
            shutil.copyfile(source, self.credentials / name)
            (self.credentials / name).chmod(0o400)

    def run_once(self, report):
        """Runs the main process to its end. Calls report(True) when it counts as started."""
        self.make_directories()
        (self.folder / "notify").unlink(missing_ok=True)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.bind(str(self.folder / "notify"))
            notify.settimeout(0.1)
            main = subprocess.Popen(self.command(), env=self.environment(),
                                    cwd="/", umask=int(self.last("UMask", "22"), 8),
                                    start_new_session=True)
            (self.folder / "main").write_text(str(main.pid))
            if not self.last("Type"):
                report(True)
            kill_at = None
            while main.poll() is None:
                with contextlib.suppress(socket.timeout):
                    if b"READY=1" in notify.recv(4096):
                        report(True)
                if self.is_stopping and kill_at is None:
                    kill_at = time.monotonic() + float(self.last("TimeoutStopSec", "90"))
                    os.killpg(main.pid, signal.SIGTERM)
                elif kill_at is not None and time.monotonic() > kill_at:
                    os.killpg(main.pid, signal.SIGKILL)
        (self.folder / "main").unlink()
        (self.folder / "status").write_text(str(main.returncode))
        print(f"systemctl: {self.name} has ended with status {main.returncode}", flush=True)
        return str(main.returncode)

    def supervise(self, pipe):
        def report(is_started):
            with contextlib.suppress(BrokenPipeError):  # systemctl reads only the first report
                os.write(pipe, b"y" if is_started else b"n")

        signal.signal(signal.SIGTERM, lambda *_: setattr(self, "is_stopping", True))
        (self.folder / "supervisor").write_text(str(os.getpid()))
        try:
            while not self.is_stopping:
                status = self.run_once(report)
                report(self.last("Type") == "oneshot"
                       and status in ["0", *self.last("SuccessExitStatus").split()])
                if (self.last("Restart") != "always"
                        or status in self.last("RestartPreventExitStatus").split()):
                    break
                time.sleep(0 if self.is_stopping else float(self.last("RestartSec", "0.1")))
        finally:
            (self.folder / "supervisor").unlink()

    def start(self, waits=True):
        if self.pid("supervisor"):
            return
        if (MASKED / self.name).exists():
            sys.exit(f"systemctl: {self.name} is masked")
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / "status").unlink(missing_ok=True)
        reading, writing = os.pipe()
        if os.fork() == 0:
            os.setsid()
            os.close(reading)
            log = os.open(f"/var/log/{self.name}.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
            for source, target in ((os.open(os.devnull, os.O_RDONLY), 0), (log, 1), (log, 2)):
                os.dup2(source, target)
            self.supervise(writing)
            sys.exit(0)
        os.close(writing)
        signal.alarm(START_SECONDS)
        if waits and os.read(reading, 1) != b"y":
            sys.exit(f"systemctl: {self.name} has failed to start")
        signal.alarm(0)

    def stop(self):
        if supervisor := self.pid("supervisor"):
            os.kill(supervisor, signal.SIGTERM)
        while self.pid("supervisor"):  # TimeoutStopSec bounds this
            time.sleep(0.02)

    def restart(self):
        self.stop()
        self.start()

    def reload(self):
        command = self.last("ExecReload").replace("$MAINPID", str(self.pid("main")))
        subprocess.run(shlex.split(command), check=True)

    def clean(self):
        if self.pid("supervisor"):
            sys.exit(f"systemctl: {self.name} runs, so it cannot be cleaned")
        path = pathlib.Path("/var/lib", self.last("StateDirectory"))
        shutil.rmtree(path.resolve())
        path.unlink(missing_ok=True)


def assignments(text):
    return [tuple(line.split("=", 1)) for line in text.splitlines()
            if "=" in line and not line.startswith("#")]


def reload_units():
    shutil.rmtree(LOADED, ignore_errors=True)
    shutil.copytree(UNITS, LOADED)


def main(*words):
    if words == ("daemon-reload",):
        reload_units()
    elif words[:2] == ("enable", "--now") and words[2].endswith(".timer"):
        (UNITS / f"{words[2].partition('@')[0]}@.timer").stat()
    elif words[:-1] in (("enable",), ("enable", "--now")):
        ENABLED.mkdir(exist_ok=True)
        (ENABLED / words[-1]).touch()
        if "--now" in words:
            Service(words[-1]).start()
    elif words[:2] == ("disable", "--now"):
        (ENABLED / words[2]).unlink(missing_ok=True)
        Service(words[2]).stop()
    elif words[:-1] == ("mask",):
        MASKED.mkdir(exist_ok=True)
        (MASKED / words[1]).touch()
    elif words[:-1] == ("unmask",):
        (MASKED / words[1]).unlink(missing_ok=True)
    elif words == ("default",):  # start the enabled units, as a boot does
        for unit in sorted(ENABLED.iterdir(), reverse=True):
            Service(unit.name).start()
    elif words[:2] == ("clean", "--what=state"):
        Service(words[2]).clean()
    elif words[:2] == ("restart", "--no-block"):
        Service(words[2]).stop()
        Service(words[2]).start(waits=False)
    elif len(words) == 2 and words[0] in ("start", "stop", "restart", "reload"):
        getattr(Service(words[1]), words[0])()
    else:
        sys.exit(f"systemctl {' '.join(words)}: add this command to {__file__}")


if __name__ == "__main__":
    main(*sys.argv[1:])
