#!/usr/bin/env python3
"""What fills the store, and which client made it slow: `tenure du`, `tenure top --once`, the lines
of the log, and /v1/history."""
# needs: bin/tenured bin/tenure tests/slow_disk.so
import http.client
import json
import os
import pathlib
import re
import signal
import sys
import tempfile
import threading
import urllib.error
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402
from console import Member, encoded  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="report-"))
SLOW_FILE = SCRATCH / "slow"
LISTER, FILLER = "127.0.0.7", "127.0.0.9"
suite = tap.Suite()
members = cluster.Cluster(3, lease="5s", flags=["--bcrypt-cost", "4"], scratch=SCRATCH)
first = Member(members, 0)


def tool(*words, **variables):
    return cluster.run([cluster.TENURE, *words, "--endpoints", members.endpoint(0)],
                       env=cluster.environment(**variables))


def top(*words, **variables):
    return cluster.last_object(tool("top", "--once", "--json", *words, **variables)[1])["activity"]


def send_from(address, index, path, requests):
    connection = http.client.HTTPConnection("127.0.0.1", members.client_ports[index],
                                            cluster.PATIENCE, (address, 0))
    for request in requests:
        connection.request("POST", f"/v3/{path}", json.dumps(request))
        answer = connection.getresponse()
        assert answer.status == 200, answer.read()
        answer.read()
    connection.close()


def fill():
    first.put_all((f"/app/pods/{i:03}", "p" * 100) for i in range(300))
    first.put_all([("/app/\x1b[2J", "x" * 50000), ("a:b:1", ""), ("a:b:2", ""), ("a:c", "")])
    send_from(FILLER, 2, "kv/put", [{"key": encoded(f"/app/builds/{i % 10}"),
                                     "value": encoded("b" * 30000)} for i in range(40)])
    send_from(LISTER, 1, "kv/range", 20 * [{"key": encoded("/app/"),
                                            "range_end": encoded("/app0")}])
    first.call("kv/range", key=encoded("a:c"))  # du reads the member's own state


def sizes():
    report = cluster.last_object(tool("du", "/app/", "--json")[1])
    builds = report["entries"][0]
    suite.check("the_largest_folder_is_first_and_exact",
                (builds["path"], builds["keys"], builds["bytes"]) == ("/app/builds/", 10, 300130)
                and 900000 < builds["history_bytes"] < 905000, report)
    total = cluster.last_object(tool("du", "--json")[1])["total"]["total_bytes"]
    suite.check("the_total_is_what_the_quota_counts",
                total == first.send("/v1/status")["store"]["bytes"], total)
    text = tool("du")[1]
    suite.check("du_prints_a_tree_without_control_characters", "\x1b" not in text and re.search(
        r"(?m)^ *1\.1 MiB +9\d% +10 +293\.1 KiB +88\d\.\d KiB +/app/builds/$", text), text)
    text = tool("du", "a:", "--delimiter", ":")[1]
    suite.check("another_delimiter_makes_folders", re.search(r" 2 +10 B +0 B +a:b:\n", text), text)
    text = tool("du", "/app/pods/")[1]
    suite.check("small_keys_fill_the_limit", len(re.findall(r"/app/pods/\d+", text)) == 50, text)
    text = tool("du", "--limit", "3")[1]
    suite.check("a_folder_has_a_row_for_what_is_left_out", re.search(
        r"B    /app/\n.*B      /app/builds/\n(.*\n)*.*B      \(other entries\)\n", text), text)
    suite.check("a_mistyped_prefix_is_named", "No key begins with app" in tool("du", "app")[1])
    for words, error in ((["--delimiter", "::"], "single byte"), (["--limit", "201"], "200")):
        status, _, text = tool("du", *words)
        suite.check(f"a_wrong{words[0].replace('--', '_')}_is_refused",
                    status == 2 and error in text, text)
    for path, request in (("sizes", {"limit": 201}), ("search", {"text": encoded("x" * 256)}),
                          ("activity", {"minutes": 16})):
        status = 200
        try:
            first.call(f"maintenance/{path}", **request)
        except urllib.error.HTTPError as error:
            status = error.code
        suite.check(f"the_member_states_the_limit_of_{path}", status == 400, status)
    tool("compact")
    suite.check("a_compaction_frees_the_history", cluster.wait_for(lambda: cluster.last_object(
        tool("du", "/app/builds/", "--json")[1])["total"]["history_bytes"] < 31000))


def busiest():
    activity = top()
    usage = {one["client"]["address"]: one["usage"] for one in activity["clients"]}
    suite.check("one_member_knows_the_clients_of_all", len(activity["members"]) == 3
                and (usage[LISTER]["requests"], usage[FILLER]["requests"]) == (20, 40)
                and usage[LISTER]["sent_bytes"] > 20 * 380000
                and usage[FILLER]["received_bytes"] > 40 * 30000, activity)
    text = tool("top", "--once")[1]
    suite.check("top_names_the_folder_the_clients_and_the_prefixes", re.search(
        rf"(?s)LARGEST.*\n/app/builds/ .*CLIENTS[^\n]*\n{LISTER} +20 [^\n]* /app/\n"
        rf".*{FILLER} +40 [^\n]* /app/builds/\n.*"
        r"PREFIXES[^\n]*\n/app/ +2\d .*\n/app/builds/ +40 ", text), text)


def equal_subfolders():
    first.put_all(((f"/wide/{i % 20}/{i}", "w" * 20000) for i in range(200)), 50)
    text = tool("top", "--once")[1]
    suite.check("a_folder_of_equal_subfolders_is_named",
                re.search(r"\(all keys\).*\n/wide/ ", text), text)


def large_keys():
    """/svc/ has one dominant subfolder and one large key. /mix/ has many small keys instead."""
    tool("auth", "disable", "--user", "root:unsaid")
    for folder in ("svc", "mix"):
        first.put_all(((f"/{folder}/sessions/{i}", "s" * 20000) for i in range(120)), 40)
    first.put("/svc/state", "s" * 900000)
    first.put_all((f"/mix/{i}", "m" * 9000) for i in range(100))
    text = tool("top", "--once")[1].split("CLIENTS")[0]
    names = [line.split()[0] for line in text.splitlines() if line.startswith("/")]
    suite.check("a_large_key_is_named", "/svc/state" in names and "/svc/" not in names, text)
    suite.check("so_is_a_folder_whose_rest_is_large", "/mix/" in names, text)


def slow_put(key):
    first.put(key, "not for the log")
    slow = [one for one in top()["slow_requests"] if one["key"] == key]
    return slow[0] if slow else {}


def slow_requests():
    SLOW_FILE.touch()
    slow = slow_put("/app/disk/1")
    SLOW_FILE.unlink()
    suite.check("a_slow_disk_is_named", slow.get("disk_us", 0) >= 140000
                and (slow["method"], slow["member"]) == ("Put", "n1"), slow)
    others = [members.members[i] for i in (1, 2)]
    for other in others:
        cluster.freeze(other)
    missing = top()["missing"]
    suite.check("a_silent_member_is_named", missing == ["n2", "n3"]
                and "member n2 are missing" in tool("top", "--once")[1], missing)
    pause = threading.Timer(0.4, lambda: [one.send_signal(signal.SIGCONT) for one in others])
    pause.start()
    slow = slow_put("/secret/network/1")
    pause.join()
    suite.check("slow_members_are_not_the_own_disk",
                slow.get("network_us", 0) + slow.get("waiting_us", 0) >= 200000, slow)
    text = tool("top", "--once")[1]
    suite.check("top_lists_them", re.search(r"Put /app/disk/1 +127\.0\.0\.1 +\d+ ms", text), text)
    log = members.log(0)
    suite.check("the_log_has_a_line_without_the_value", "not for the log" not in log and re.search(
        r'slow request: Put took \d+ ms .* client 127\.0\.0\.1.* key "/app/disk/1"', log), log)


def history():
    suite.check("the_history_has_the_store", cluster.wait_for(
        lambda: any(size > 300000 for size in first.send("/v1/history")["store_bytes"])))
    figures = first.send("/v1/history?seconds=3600")
    suite.check("each_figure_has_each_sample", len(figures["ago_ms"]) == len(figures["requests"])
                == len(figures["sync_p99_us"]) > 0 and min(figures["memory_bytes"]) > 0, figures)
    suite.check("the_first_sample_comes_before_a_whole_period", figures["interval_ms"][0] < 5000,
                figures)


def rights():
    first.call("auth/role/add", name="app")
    first.call("auth/role/grant", name="app",
               perm={"permType": "READ", "key": encoded("/app/d"), "range_end": encoded("/app/q")})
    for user in ("root", "app"):
        first.call("auth/user/add", name=user, password="unsaid")
        first.call("auth/user/grant", user=user, role=user)
    first.call("auth/enable")
    tool("get", "/app/pods/001", "--user", "app:unsaid")
    text = tool("top", "--once", "--user", "app:unsaid")[1] + tool("du", "--user", "app:unsaid")[1]
    suite.check("a_user_sees_its_keys_and_no_client", "Put /app/disk/1" in text and "/app/pods/"
                in text and "Only keys that you may read" in text
                and not re.search(r"secret|builds|127\.0|a:b", text), text)
    text = tool("top", "--once", "--user", "root:unsaid")[1]
    suite.check("root_sees_users", "app@127.0.0.1" in text and "/secret/network/1" in text, text)
    suite.check("no_password_is_shown", "unsaid" not in text + members.log(0))
    status, _, text = tool("du")
    suite.check("without_a_login_it_says_what_to_do", status != 0 and "--user" in text, text)


def main():
    slow = {"LD_PRELOAD": str(cluster.BUILD / "tests" / "slow_disk.so"), "NO_RING": "1",
            "SLOW_FILE": str(SLOW_FILE), "SLOW_MS": "150",
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    with mock.patch.dict(os.environ, slow):
        members.start_all()
    members.wait_ready()
    for part in (fill, sizes, busiest, equal_subfolders, slow_requests, history, rights,
                 large_keys):
        part()


cluster.play(main, suite, SCRATCH)
