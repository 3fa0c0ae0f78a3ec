#!/usr/bin/env python3
"""Rolling restarts under writes: the moves to derived certificates, and a change of the key."""
import concurrent.futures
import json
import pathlib
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "support"), str(HERE.parents[1] / "house")]
import tap  # noqa: E402
from cluster import Cluster, certify, play, stop_all, wait_for  # noqa: E402
from derived import Key, connects, context, encode, put, request  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="derived-moves-"))
OLD, NEW = Key(SCRATCH / "old", "1a" * 32), Key(SCRATCH / "new", "2B" * 32)
KEY, SECOND = f"--cluster-key-file={OLD.file}", f"--second-key-file={OLD.file}"
ALLOW, PREFER, REQUIRE = (f"--derived-tls={stage}" for stage in ("allow", "prefer", "require"))
FILES = [f"--{port}-{option}={SCRATCH / file}" for port in ("peer", "client")
         for option, file in (("ca", "ca.pem"), ("cert", "node.pem"), ("key", "node.key"))]
suite = tap.Suite()


class Rolling(Cluster):
    def __init__(self, title, flags, tls):
        super().__init__(3, scratch=tempfile.mkdtemp(dir=SCRATCH))
        self.title, self.tls, self.written, self.failed = title, tls, 0, 0
        self.start_all(*flags).await_all()

    def await_all(self):
        assert all(connects(port, self.tls, 3) for port in self.client_ports), (
            self.title + "".join(self.log(i)[-2000:] for i in range(3)))

    def write(self, port, done):
        while not done.wait(0.02):
            is_written = put(port, self.tls, f"w{self.written}")
            self.written += is_written
            self.failed += not is_written

    def stop(self, index):
        assert super().stop(index) == 0, self.log(index)

    def roll(self, *flags, order=(1, 0, 2)):
        """The middle member is first: it dials one of the others, and the other one dials it."""
        for index in order:
            done, other = threading.Event(), self.client_ports[index - 1]
            with concurrent.futures.ThreadPoolExecutor() as pool:
                writer = pool.submit(self.write, other, done)
                try:
                    self.stop(index)
                    self.failed += not put(other, self.tls)
                    self.start(index, *flags)
                    self.await_all()
                finally:
                    done.set()
                writer.result()

    def finish(self, former):
        _, text = request(self.client_ports[0], self.tls, "/v3/kv/range",
                          {"key": encode("w"), "range_end": encode("x"), "count_only": True})
        suite.check(f"{self.title}_no_write_fails_or_is_lost",
                    self.failed == 0 and int(json.loads(text)["count"]) == self.written,
                    f"{self.failed} failed, {self.written} written: {text}")
        suite.check(f"{self.title}_the_former_client_is_refused_at_the_end",
                    not any(put(port, former) for port in self.client_ports))
        stop_all()


def move(title, flags, more, former):
    cluster = Rolling(title, flags, former)
    cluster.roll(*flags, *more, ALLOW)
    if KEY in flags:
        cluster.stop(2)
        cluster.start(2, *(flag for flag in flags if flag != KEY))
        suite.check(f"{title}_the_key_is_still_demanded",
                    wait_for(lambda: "it has no cluster key" in cluster.log(0)), cluster.log(0))
        cluster.roll(*flags, ALLOW, order=[2])
    cluster.roll(*flags, *more, PREFER)
    cluster.tls = context(OLD.root, OLD.ca, SCRATCH / "ca.pem")
    cluster.roll(KEY, REQUIRE)
    cluster.finish(former)


def change_key():
    cluster = Rolling("key_change", [KEY, REQUIRE], context(OLD.root, OLD.ca))
    cluster.roll(KEY, f"--second-key-file={NEW.file}", REQUIRE)
    cluster.tls = context(NEW.root, NEW.ca, OLD.ca)
    new = [f"--cluster-key-file={NEW.file}", REQUIRE]
    cluster.roll(*new, SECOND, order=[1])
    before = len(cluster.log(0))
    cluster.kill(1)
    suite.check("a_crash_is_reported_to_members_that_sign_with_the_other_key",
                wait_for(lambda: "process of member n2 has ended" in cluster.log(0)[before:]),
                cluster.log(0))
    cluster.start(1, *new, SECOND)
    cluster.await_all()
    cluster.roll(*new, SECOND, order=[0, 2])
    cluster.tls = context(NEW.root, NEW.ca)
    cluster.roll(*new)
    cluster.finish(context(OLD.root, NEW.ca, OLD.ca))


def main():
    assert certify(SCRATCH)
    own = context((SCRATCH / "client.pem", SCRATCH / "client.key"), SCRATCH / "ca.pem", OLD.ca)
    phrase = SCRATCH / "phrase"
    phrase.touch(0o600)
    phrase.write_text("a key of another format")
    move("plain_key", [KEY], [], None)
    move("passphrase", [f"--cluster-key-file={phrase}"], [SECOND], None)
    move("own_certificates", FILES, [SECOND], own)
    move("own_certificates_and_key", [*FILES, KEY], [], own)
    change_key()


play(main, suite, SCRATCH)
