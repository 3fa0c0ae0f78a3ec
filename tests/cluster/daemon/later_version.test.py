#!/usr/bin/env python3
"""Data from a later version is reported as such, is never skipped, and no file is changed.

Each case takes files of this version, writes something unknown into them according to
docs/internals/disk_format.md, and recomputes the checksums."""
import hashlib
import json
import pathlib
import shutil
import struct
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402
from single_store import Store, tenure, text  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="later-version-"))
LATER = "written by a later version"
CHECKPOINT = "0000fffe.checkpoint"
KEY = b"the-marked-key"
suite = tap.Suite()


def crc_of_byte(value):
    for _ in range(8):
        value = value >> 1 ^ (0x82f63b78 if value & 1 else 0)
    return value


TABLE = [crc_of_byte(value) for value in range(256)]


def crc(data, value=0):
    value ^= 0xffffffff
    for byte in data:
        value = TABLE[(value ^ byte) & 0xff] ^ value >> 8
    return value ^ 0xffffffff


def u32(value):
    return struct.pack("<I", value)


def number(data, offset, kind="<I"):
    return struct.unpack_from(kind, data, offset)[0]


def sealed(data, offset, new):
    """`data` with `new` at `offset`, and a recomputed checksum in the last four bytes."""
    body = data[:offset] + new + data[offset + len(new):-4]
    return body + u32(crc(body))


def node_file(offset, new, names=("words.0", "words.1"), longer=0):
    def forge(directory):
        for name in names:
            path = directory / name
            path.write_bytes(sealed(path.read_bytes() + bytes(longer), offset, new))
    return forge


def segment(change):
    """Changes the segment that has KEY. `change` gets its bytes, the seed, and the batch of KEY."""
    def forge(directory):
        path = next(path for path in sorted(directory.glob("*.wal")) if KEY in path.read_bytes())
        data = bytearray(path.read_bytes())
        change(data, crc(data[48:80]), data.rindex(b"tnB1", 0, data.index(KEY)))
        path.write_bytes(data)
    return forge


def segment_head(offset, new):
    def change(data, _seed, _batch):
        data[:512] = sealed(data[:512], offset, new)
    return segment(change)


@segment
def batch_version(data, seed, batch):
    data[batch + 3] = ord("2")
    data[batch + 4:batch + 8] = u32(crc(b"tnB2" + data[batch + 8:batch + 80], seed))


def record(offset, value):
    """Sets one byte of the record that has KEY."""
    def change(data, seed, batch):
        at, sums, key_at = batch + 80, b"", data.index(KEY)
        for _ in range(number(data, batch + 72)):
            end = at + number(data, at + 4)
            if at < key_at < end:
                data[at + offset] = value
            place = struct.pack("<QQI", number(data, 16, "<Q"), at, seed)
            data[at:at + 4] = u32(crc(data[at + 4:end] + place))
            sums += data[at:at + 4]
            at = end
        data[batch + 76:batch + 80] = u32(crc(sums))
        data[batch + 4:batch + 8] = u32(crc(data[batch + 8:batch + 80], seed))
    return segment(change)


def checkpoint(head_change=(0, b""), parts_change=lambda parts: parts):
    """Changes a checkpoint of one block, whose parts are a dict of id and bytes."""
    def forge(directory):
        data = (directory / CHECKPOINT).read_bytes()
        head, at, parts = sealed(data[:4096], *head_change), 4096 + 8, {}
        while at < len(data):
            end = at + 8 + (number(data, at + 4) & 0x7fffffff)
            parts[number(data, at)] = data[at + 8:end]
            at = end
        block = b"".join(u32(part) + u32(len(content) | 1 << 31) + content
                         for part, content in parts_change(parts).items())
        block = u32(len(block) + 8 | 1 << 31) + block
        checksum = crc(bytes(8) + block, number(head, 4092))
        (directory / CHECKPOINT).write_bytes(head + u32(checksum) + block)
    return forge


def with_level(parts):
    old = parts[0][16:] if parts[0][:8] == b"\xff" * 8 else parts[0]
    return {**parts, 0: b"\xff" * 8 + struct.pack("<Q", 200) + old}


FORGERIES = {
    "node_file_format": node_file(8, u32(99)),
    "node_file_format_in_one_copy": node_file(8, u32(99), ["words.1"]),
    "node_file_that_is_longer": node_file(8, u32(99), ["words.0"], longer=8194),
    "node_file_level": node_file(60, u32(200), ["words.0"]),
    "node_file_field": node_file(100, b"\x01", ["words.0"]),
    "node_file_state": node_file(72, u32(9)),
    "segment_version": segment_head(8, u32(2)),
    "segment_field": segment_head(200, b"\x01"),
    "batch_version": batch_version,
    "record_kind": record(12, 9),
    "record_flag": record(13, 0x40),
    "value_kind": record(72 + 8, 9),
    "value_mode": record(72 + 9, 9),
    "value_flag": record(72 + 10, 0x40),
    "checkpoint_version": checkpoint((8, u32(2))),
    "checkpoint_field": checkpoint((200, b"\x01")),
    "checkpoint_level": checkpoint(parts_change=with_level),
    "checkpoint_part": checkpoint(parts_change=lambda parts: {**parts, 0xfffffff7: b"new"}),
    "system_state_field": checkpoint(parts_change=lambda parts: {**parts, 0: parts[0] + b"new"}),
    "store_format": checkpoint(parts_change=lambda parts: {
        part: content if part == 0 else struct.pack("<Q", 99) for part, content in parts.items()}),
}

WITH_TOOLS = {"node_file_format_in_one_copy", "record_kind", "store_format"}


def contents(directory):
    return {path.name: hashlib.sha256(path.read_bytes()).digest() for path in directory.iterdir()}


def is_refusal(status, message):
    return status not in (0, None) and LATER in message and "damage" not in message


def make_original(store):
    """A directory with a checkpoint and a log, and a backup."""
    store.start().wait_open()
    store.put("first")
    store.tenure("backup", SCRATCH / "backup")
    store.stop()
    shutil.rmtree(store.directory)
    tenure("restore", SCRATCH / "backup", "--name", store.name, "--data-dir", store.directory)
    store.start().wait_open()
    for key in ("before", KEY.decode(), "after"):
        store.must("kv/put", key=text(key))
    store.stop()
    store.directory.rename(SCRATCH / "original")


def forged_copy(store, forge):
    shutil.rmtree(store.directory, ignore_errors=True)
    shutil.copytree(SCRATCH / "original", store.directory)
    store.log_file.unlink()
    forge(store.directory)
    return contents(store.directory)


def end_of_start(store):
    """Starts the member and returns its exit status. If it keeps running, returns the HTTP status
    of its failed /health instead."""
    process = store.start().process
    cluster.wait_for(lambda: process.poll() is not None or
                     (LATER in store.log() and get(store, "/health")[0] == 503))
    status = process.poll()
    if status is None:
        status = 503 if get(store, "/health")[0] == 503 else None
        store.stop()
    return status


def directories_are_refused(store):
    tools = [("log", "verify", store.directory), ("recover", store.directory, "--yes"),
             ("backup", SCRATCH / "salvaged", "--data-dir", store.directory)]
    original = contents(SCRATCH / "original")
    for name, forge in FORGERIES.items():
        before = forged_copy(store, forge)
        answers = [tenure(*words)[::2] for words in (tools if name in WITH_TOOLS else ())]
        is_alone = contents(store.directory) == before
        answers.append((end_of_start(store), store.log()))
        # A later version always rewrites the node file. In other cases only the forged file must
        # stay unchanged.
        kept = before.items() - (() if "node_file" in name else original.items())
        suite.check(f"refused_and_left_alone: {name}",
                    all(is_refusal(*answer) for answer in answers) and is_alone and
                    kept and kept <= contents(store.directory).items(), f"{answers}")


def backups_are_refused():
    whole = (SCRATCH / "backup").read_bytes()
    for name, offset in {"format": 8, "field": 200, "store_format": 512}.items():
        body = whole[:offset] + b"\x63" + whole[offset + 1:-32]
        (SCRATCH / "forged").write_bytes(body + hashlib.sha256(body).digest())
        done = tenure("restore", SCRATCH / "forged", "--name", "r", "--data-dir", SCRATCH / "r")
        suite.check(f"a_backup_is_refused: {name}",
                    is_refusal(*done[::2]) and not (SCRATCH / "r").exists(), f"{done}")


def get(store, path):
    try:
        with urllib.request.urlopen(f"http://{store.endpoint}{path}", timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read().decode()
    except OSError:
        return 0, ""


def grpc_health(store):
    """The number of the status: 1 serving, 2 not serving."""
    done = subprocess.run(
        ["curl", "-s", "--noproxy", "*", "--http2-prior-knowledge", "--data-binary", "@-", "-H",
         "content-type: application/grpc", f"http://{store.endpoint}/grpc.health.v1.Health/Check"],
        input=bytes(5), capture_output=True, timeout=60, check=False)
    return done.stdout[-1] if done.stdout else None


def unknown_command(directory):
    """Gives the put of KEY an unknown command code. The next four bytes are changed so that all
    checksums stay valid."""
    for path in directory.glob("*.wal"):
        put = b"\x01\x0a" + bytes([len(KEY)]) + KEY
        change = (b"\x60" + u32(TABLE[0x60])).ljust(len(put), b"\0")
        path.write_bytes(path.read_bytes().replace(put, bytes(map(int.__xor__, put, change))))


def a_member_halts(store):
    before = forged_copy(store, unknown_command)
    done = tenure("backup", SCRATCH / "salvaged", "--data-dir", store.directory, "--yes")
    suite.check("an_offline_backup_skips_no_command", is_refusal(*done[::2]) and
                contents(store.directory) == before and not (SCRATCH / "salvaged").exists(),
                f"{done}")
    store.start()
    cluster.wait_for(lambda: LATER in store.log() and LATER in get(store, "/readyz")[1])
    probes = [get(store, path) for path in ("/health", "/health?serializable=true", "/readyz")]
    suite.check("a_halted_member_fails_its_probes_with_the_reason",
                all(status == 503 and LATER in body for status, body in probes) and
                get(store, "/livez")[0] == 200, f"{probes}")
    suite.check("a_halted_member_fails_the_health_check_of_grpc", grpc_health(store) == 2)
    answers = [store.put("new"), store.ask("kv/range", key=text("before")),
               store.ask("kv/range", key=text("before"), serializable=True)]
    suite.check("clients_of_a_halted_member_are_sent_to_another",
                all(answer.get("code") == 14 for answer in answers), f"{answers}")
    groups = json.loads(get(store, "/v1/groups")[1])["groups"]
    suite.check("the_status_shows_the_halt",
                any(group.get("halt") == "later_value" for group in groups), f"{groups}")
    suite.check("a_halted_member_says_once_what_to_do_and_stops_well", store.stop() == 0 and
                store.log().count("Upgrade this member") == 1, store.log())


def a_client_halts_no_member(store):
    forged_copy(store, lambda directory: None)
    store.start().wait_open()
    answers = [store.ask("kv/put", key=text("k"), field_of_tomorrow=1),
               store.ask("kv/txn", compare=[{"key": text("k"), "result": 9, "target": 9}]),
               store.ask("maintenance/alarm", action=9, alarm=9), store.put("last")]
    suite.check("unknown_fields_and_values_of_a_client_halt_no_member",
                all("header" in answer for answer in answers) and grpc_health(store) == 1,
                f"{answers}")
    store.stop()


def main():
    store = Store(SCRATCH, "a")
    make_original(store)
    directories_are_refused(store)
    backups_are_refused()
    a_member_halts(store)
    a_client_halts_no_member(store)


cluster.play(main, suite, SCRATCH)
