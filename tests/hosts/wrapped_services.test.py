#!/usr/bin/env python3
# build: plain
"""gunicorn, nginx and bash behave under `tenure lock` as they do without it.

They run under a real systemd, with the units of the guides. The machine gets the programs of the
build, and no package.
"""
# timeout: 900
import pathlib
import re
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "house"), str(HERE.parent / "recipes")]
import systemd  # noqa: E402
import tap  # noqa: E402
from cluster import SOURCE, TENURE, TENURED, play, wait_for  # noqa: E402
from pages import page  # noqa: E402

systemd.enter()
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="wrapped-"))
CRON_JOB = page("guides/cron_job.md")
SERVICE = page("guides/single_service.md")
UNITS = "/etc/systemd/system"
NGINX = "/usr/sbin/nginx -g 'daemon off;'"
GUNICORN = "/usr/bin/gunicorn --bind 127.0.0.1:80 --workers 2 --chdir /srv app:app"
APP = """import os, time
def app(request, respond):
    if request["PATH_INFO"] == "/slow":
        open("/srv/busy", "w").close()
        while os.path.exists("/srv/busy"):
            time.sleep(0.05)
    respond("200 OK", [])
    return [b"done"]
"""
# It needs longer than a lease time to stop, and writes down how often it has got SIGTERM.
SAVER = """import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
open("/srv/runs", "w").close()
signal.sigwait([signal.SIGTERM])
again = signal.sigtimedwait([signal.SIGTERM], 7)
open("/srv/saved", "w").write("twice" if again else "once")
"""
suite = tap.Suite()
machine = systemd.Network().add("a.example")


def sh(script):
    status, out, err = machine.shell(script, seconds=300)
    assert status == 0, (script, out, err, machine.journal("--lines=30"))
    return out.strip()


def check(name, holds):
    suite.check(name, holds, "" if holds else machine.journal("--lines=30"))


def install():
    packaging = SOURCE / "packaging/systemd"
    sh(f"cp {systemd.share(TENURE)} {systemd.share(TENURED)} /usr/local/bin")
    machine.write("/usr/local/share/tenure/prepare-directories",
                  (packaging / "prepare-directories").read_text(), 0o755)
    for unit in packaging.glob("*.in"):
        text = unit.read_text().replace("@TN_BINDIR@", "/usr/local/bin")
        machine.write(f"{UNITS}/{unit.stem}", text.replace("@TN_DATADIR@", "/usr/local/share")
                      .replace("--at-least 10m", "--at-least 1s"))
    machine.write("/etc/default/tenured", "TENURED_LEASE=5s\n")
    machine.write("/srv/app.py", APP)
    machine.write("/srv/saver.py", SAVER)
    sh("systemctl mask nginx && systemctl enable --now tenured && "
       "DEBIAN_FRONTEND=noninteractive apt-get install --no-install-recommends nginx gunicorn")
    sh("tenure lock first -- true")


def start(unit, program, is_locked=True):
    text = SERVICE.block("tenure lock billing")
    if program == GUNICORN:
        text += SERVICE.block("Type=notify")
    if not is_locked:
        text = re.sub(r"/usr/local/bin/tenure lock .* -- ", "", text)
    machine.write(f"{UNITS}/{unit}.service", text.replace("/usr/local/bin/billing", program))
    sh(f"systemctl daemon-reload && systemctl start {unit}")


def serves():
    return machine.shell("curl -sf http://127.0.0.1/")[0] == 0


def processes(name):
    return set(machine.shell(f"grep -lsx {name} /proc/[0-9]*/comm")[1].split())


def stops_cleanly(unit):
    sh(f"systemctl stop {unit}")
    return machine.unit_property(unit, "ActiveState") == "inactive"


def finishes_request_during(command):
    request = machine.start(["curl", "-sf", "http://127.0.0.1/slow"])
    assert wait_for(machine.path("/srv/busy").exists)
    before = processes("gunicorn")
    sh(command)
    assert wait_for(lambda: before - processes("gunicorn"))  # the idle worker has ended
    machine.path("/srv/busy").unlink()
    return request.wait() == 0


@SERVICE.tests("A program with Type=notify")
def server(name, program, is_locked):
    title = f"{name} {'with' if is_locked else 'without'} a lock"
    start("billing", program, is_locked)
    check(f"{title} serves", serves() if program == GUNICORN else wait_for(serves))
    before = processes(name)
    if program == GUNICORN:
        assert wait_for(lambda: len(processes(name)) == 3)
        check(f"{title} finishes a request during a reload",
              finishes_request_during("systemctl reload billing"))
    else:
        sh("systemctl reload billing")
    check(f"{title} keeps only its master process after a reload",
          wait_for(lambda: len(before & processes(name)) == 1) and serves())
    check(f"{title} stops cleanly", stops_cleanly("billing") and not processes(name))


def standby(name, program):
    unit = f"{name}-standby"
    start("billing", program)
    assert wait_for(serves)
    start(unit, program)
    assert wait_for(lambda: "waiting" in sh("tenure who billing"))
    if program == GUNICORN:
        check("a standby with Type=notify has started",
              machine.unit_property(unit, "StatusText")
              == SERVICE.inline("standby: waiting for the lock"))
    sh(f"systemctl reload {unit}")
    assert wait_for(lambda: machine.unit_property(unit, "NRestarts") == "1")
    check(f"a standby of {name} reloads and stops cleanly",
          stops_cleanly(unit) and "Failed" not in machine.journal(f"--unit={unit}"))
    sh(f"systemctl start {unit}")
    check(f"a standby of {name} takes over", stops_cleanly("billing") and wait_for(serves))
    sh(f"systemctl kill --kill-who=main --signal=STOP {unit}")
    check(f"a lost lock ends all processes of {name} in time", machine.shell(
        f"tenure lock billing -- sh -c '! grep -sx {name} /proc/[0-9]*/comm'")[0] == 0)
    sh(f"systemctl stop {unit}")


@CRON_JOB.tests("A job with background processes")
def backups():
    patient = CRON_JOB.block("--linger infinity").strip().replace("10m", "1s")
    plain = "tenure lock nightly-backup -- /usr/local/bin/backup"
    flock = "flock /run/backup /usr/local/bin/backup && flock /run/backup true"
    for output, commands in (("| gzip >/srv/dump.gz", (flock, plain)),
                             ("> >(sleep 1; gzip >/srv/dump.gz)", (flock, plain)),
                             ("> >(sleep 6; gzip >/srv/dump.gz)", (flock, patient))):
        machine.write("/usr/local/bin/backup", f"#!/bin/bash\nseq 1000 {output}\n", 0o755)
        for command in commands:
            sh(f"rm -f /srv/dump.gz; systemd-run --wait sh -c '{command}'")
            check(f"{command.split()[0]} lets {output} finish",
                  sh("zcat /srv/dump.gz | wc -l") == "1000")


@CRON_JOB.tests("With a systemd timer")
def timer_unit():
    def succeeds(script):
        machine.write("/etc/tenure/jobs/nightly", f"#!/bin/bash\n{script}\n", 0o755)
        return machine.shell("systemctl start tenure-lock@nightly")[0] == 0

    check("a job with status 3 fails its unit", not succeeds("exit 3"))
    machine.write("/etc/default/tenure", CRON_JOB.inline("TENURE_LINGER=infinity") + "\n")
    check("the unit waits for a background process",
          succeeds("(sleep 6; touch /srv/late) &") and machine.path("/srv/late").exists())
    sh("tenure lock --detach --durable --ttl 1m nightly")
    check("a job that runs elsewhere does not fail the unit", succeeds("exit 3"))


def reboot():
    start("billing", "/usr/bin/python3 /srv/saver.py")
    assert wait_for(machine.path("/srv/runs").exists)
    machine.reboot()
    check("at a reboot the service gets one SIGTERM, and saves its work",
          machine.shell("cat /srv/saved")[1] == "once")


def main():
    install()
    for name, program in (("gunicorn", GUNICORN), ("nginx", NGINX)):
        server(name, program, is_locked=False)
        server(name, program, is_locked=True)
        standby(name, program)
    backups()
    timer_unit()
    reboot()


play(main, suite, SCRATCH)
