#!/usr/bin/env python3
"""What the tool and the C client report: behind a gateway, of others' text, and of passwords."""
# needs: program_tenured program_tenure client_once
import base64
import http.client
import http.server
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "house"))
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="outcomes-"))
MEMBER = cluster.Cluster(1, lease="2s", scratch=SCRATCH)
DOUBT = "may have been done"
PAGES = [(504, {"error": "Gateway Timeout"}), (504, {"error": "timeout", "message": "upstream"}),
         (502, {"error": "Bad Gateway", "cause": "reset"}), (502, {"code": 8, "message": "reset"}),
         (502, "<html><h1>Bad Gateway</h1></html>"), (503, "upstream connect error")]
NO_SESSIONS = {"/v3/session/open": (404, "Not Found")}
suite = tap.Suite()


def call(path, body, method="POST", headers=()):
    member = http.client.HTTPConnection(MEMBER.endpoint(0), timeout=cluster.PATIENCE)
    member.request(method, path, body if isinstance(body, bytes) else json.dumps(body),
                   dict(headers))
    answer = member.getresponse()
    result = answer.status, answer.read().decode()
    member.close()
    return result


class Gateway(http.server.BaseHTTPRequestHandler):
    """Passes each request on. The first answer for a path in `pages` is replaced by that page.
    If pages["after"] is set, so many answers for that path pass first. The first answer of all
    comes after pages["delay"] seconds."""
    pages = {}
    requests = []  # the path and the token of each

    def log_message(self, *_):
        pass

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        token = self.headers.get("Authorization")
        self.requests.append((self.path, token))
        answer = call(self.path, body, self.command, {"Authorization": token} if token else {})
        time.sleep(self.pages.pop("delay", 0))
        is_due = sent(self.path) > self.pages.get("after", 0)
        status, page = self.pages.pop(self.path, answer) if is_due else answer
        self.send_response(status)
        self.end_headers()
        self.wfile.write((page if isinstance(page, str) else json.dumps(page)).encode())

    do_GET = do_POST


GATEWAY = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Gateway)
PORT = GATEWAY.server_address[1]
TWICE = f"127.0.0.1:{PORT},localhost:{PORT}"  # so that a client could repeat a request


def run(program, words, endpoints=TWICE, pages=(), **variables):
    """The status, and all output."""
    Gateway.pages, Gateway.requests = dict(pages), []
    status, out, err = cluster.run([program, *words], 2 * cluster.PATIENCE, env=cluster.environment(
        TENURE_ENDPOINTS=endpoints, TENURE_TIMEOUT="20s", **variables))
    return status, out + err


def tool(*words, **more):
    return run(cluster.TENURE, words, **more)


def library(*words, **more):
    return run(cluster.BUILD / "tests/client_once", words, **more)[1]


def sent(path):
    return sum(one == path for one, _ in Gateway.requests)


def check_unknown(name, path, page, said, count=1):
    suite.check(f"{name}_is_unknown_and_sent_once_after {page}",
                DOUBT in said and f"status {page[0]}" in said and sent(path) == count, said)


def plain_locks_open_no_store():
    held = tool(*"lock --detach first".split())[1].split()[0]
    status, said = tool("unlock", held)
    groups = cluster.last_object(tool("status", "--groups", "--json")[1])["nodes"][0]["groups"]
    suite.check("the_probe_before_a_release_is_no_use_of_the_store", status == 0 and groups == [],
                (said, groups))


def migration():
    """The first request for the import only asks whether the target offers it."""
    source = cluster.Cluster(1, scratch=tempfile.mkdtemp(dir=SCRATCH)).start_all().wait_ready()
    assert tool("put", "migrated", "1", endpoints=source.endpoints)[0] == 0
    words = ("migrate", "--from", source.endpoints, "--to", TWICE)
    upload, page = "/v3/maintenance/import", PAGES[0]
    said = tool(*words, pages={upload: page, "after": 1})[1]
    check_unknown("a_part_of_an_import", upload, page, said, 2)
    assert tool("del", "--prefix", "", "--yes")[0] == 0
    said = tool(*words, "--keys-only", pages={"/v3/kv/put": page, **NO_SESSIONS})[1]
    check_unknown("a_plain_write_of_a_migration", "/v3/kv/put", page, said)


def version_of(key):
    pairs = json.loads(call("/v3/kv/range", {"key": base64.b64encode(key.encode()).decode()})[1])
    return pairs["kvs"][0]["version"]


def sessions():
    copy = "/v3/session/txn"
    for number, page in enumerate(PAGES):
        said = library("put", f"c{number}", pages={copy: page})
        suite.check(f"a_put_in_c_is_repeated_and_executed_once_after {page}",
                    "TN_OK" in said and sent(copy) == 2 and version_of(f"c{number}") == "1", said)
    result = tool("put", "t", "1", endpoints=f"127.0.0.1:{PORT}", pages={copy: PAGES[0]})
    suite.check("a_single_endpoint_gets_the_second_copy",
                result == (0, "") and sent(copy) == 2 and version_of("t") == "1", result)
    result = tool("del", "t", pages={copy: PAGES[0]})
    suite.check("a_repeated_deletion_has_its_count", result == (0, "1\n") and sent(copy) == 2,
                result)


def a_session_changes_no_output():
    def alike(name, words, text=None):
        results = []
        for pages in (NO_SESSIONS, {}):
            call("/v3/kv/put", {"key": "YQ=="})
            Gateway.pages = dict(pages)
            done = subprocess.run(
                [cluster.TENURE, *words.split()], input=text, capture_output=True, text=True,
                env=cluster.environment(TENURE_ENDPOINTS=TWICE), timeout=2 * cluster.PATIENCE)
            results.append(re.sub(r'"revision":"\d+"', "", f"{done.returncode} {done.stdout}"
                                                           f"{done.stderr}"))
        suite.check(f"a_session_changes_no_output: {name}", results[0] == results[1], results)
        return done.returncode

    for words in ("put a 1 --json", "del a --json", "del none --json", "del a",
                  "put a 1 --lease 77 --json"):
        alike(words, words)
    statuses = [alike(f"{count} bytes", "put a - --json", "v" * count)
                for count in range((3 << 19) - 24, 3 << 19, 4)]
    suite.check("those_sizes_span_the_limit", (statuses[0], statuses[-1]) == (0, 1), statuses)


def outcome_in_json():
    for words, pages, error, outcome in (
            ("put a 1", {**NO_SESSIONS, "/v3/kv/put": PAGES[0]}, "unreachable", "unknown"),
            ("put a 1 --lease 77", {}, "refused", "not_done"),
            ("put a 1 --endpoints 127.0.0.1:1", {}, "unreachable", "not_done"),
            ("lease grant 60s", {"/v3/lease/grant": PAGES[0]}, "unreachable", "unknown"),
            ("user add u:p", {"/v3/auth/user/add": PAGES[0]}, "unreachable", "unknown"),
            ("unlock --force none", {"/v1/force-release": PAGES[0]}, "unreachable", "unknown"),
            ("unlock --force none", {}, "not_owner", "not_done"),
            ("get a --endpoints 127.0.0.1:1", {}, "unreachable", None)):
        said = tool(*words.split(), "--json", pages=pages)[1]
        failure = json.loads(said.splitlines()[0])
        suite.check(f"the_outcome_in_json_is {outcome}: {words}",
                    (failure["error"], failure.get("outcome")) == (error, outcome), said)


def gateway():
    for page in PAGES:
        said = library("put", "a", pages={"/v3/kv/txn": page, **NO_SESSIONS})
        check_unknown("a_plain_put_in_c", "/v3/kv/txn", page, said)
        suite.check(f"its_error_is_unknown_after {page}", "TN_ERROR_UNKNOWN" in said, said)
        said = library("get", "a", pages={"/v3/kv/range": page})
        suite.check(f"a_get_in_c_is_repeated_after {page}", said.endswith("TN_OK: \n"), said)
    held = cluster.acquire(MEMBER.endpoints, "door")["holding"]
    for words, path in (("put a 1", "/v3/kv/put"), ("lease grant 60s", "/v3/lease/grant"),
                        (f"unlock {held}", "/v1/release"),
                        ("unlock --force door", "/v1/force-release")):
        page = PAGES[0]
        check_unknown(words.replace(held, "ID"), path, page,
                      tool(*words.split(), pages={path: page, **NO_SESSIONS})[1])
    stopping = (503, {"error": "stopping", "message": "this node is stopping"})
    said = tool("unlock", "--force", "door", pages={"/v1/force-release": stopping})[1]
    suite.check("an_error_without_a_cause_leaves_doubt", DOUBT in said, said)
    status, said = tool(*"lock --detach --wait 20s gate".split(), pages={"/v1/acquire": PAGES[0]})
    suite.check("a_wait_for_a_lock_goes_on", status == 0 and sent("/v1/acquire") > 1, said)
    said = tool(*"put a 1 --timeout 3s".split(), endpoints=f"127.0.0.1:{PORT}",
                pages={"delay": 2.75})[1]
    suite.check("a_write_is_not_sent_with_almost_no_time_left",
                sent("/v3/kv/put") + sent("/v3/session/txn") == 0 and "in time" in said
                and DOUBT not in said, said)
    said = tool("get", "a", endpoints=f"127.0.0.1:{PORT}", pages={"/v3/kv/range": (403, "<html>")})
    suite.check("a_message_names_the_status", "status 403 Forbidden" in said[1], said)


def text_of_others():
    text = "x\x1b[2K\ndeploy is locked by web-1"
    call("/v3/lease/grant", {"ID": 0x1234, "TTL": 600})
    for key, more in (("deploy/1234", {"lease": 0x1234}), (f"job/{text}", {})):
        call("/v3/kv/put", {"key": base64.b64encode(key.encode()).decode(),
                            "value": base64.b64encode(text.encode()).decode(), **more})
    at = {"endpoints": MEMBER.endpoints}
    tool("user", "add", f"{text}:secret", **at)
    tool("role", "add", text, **at)
    for name, said in (("who", tool("who", "deploy", **at)[1]), ("locks", tool("locks", **at)[1]),
                       ("lock", tool(*"lock --durable --wait 2s job -- true".split(), **at)[1]),
                       ("users", tool("user", "list", **at)[1]),
                       ("roles", tool("role", "list", **at)[1]),
                       ("a_lock_in_c", library("lock", "job", **at)),
                       ("a_get_in_c", library("get", text, **at))):
        suite.check(f"a_text_stays_on_its_line: {name}", "x<U+001B>[2K<U+000A>deploy" in said
                    and "\x1b" not in said and "\ndeploy is locked by web" not in said, said)


def passwords():
    for words in ("user add root:secret", "user grant root root", "auth enable"):
        assert tool(*words.split())[0] == 0
    expired = {"/v3/kv/range": (401, {"code": 16, "message": "etcdserver: invalid auth token"})}
    said = library("get", "a", pages=expired, TENURE_USER="root:secret")
    logins = [token for path, token in Gateway.requests if path == "/v3/auth/authenticate"]
    suite.check("a_login_carries_no_token", logins == [None, None] and "TN_OK" in said, logins)
    if not cluster.certify(SCRATCH):
        suite.skip("passwords_and_tls", "no openssl here")
        return
    far = f"0.0.0.0:{PORT}"  # reaches this machine, but is no address of loopback
    secure, ca = f"https://localhost:{PORT}", {"TENURE_CA": str(SCRATCH / "ca.pem")}
    assert tool("put", "a", "1", TENURE_USER="root:secret")[0] == 0
    python = ("-B", "-c", "import tenure; tenure.Client.from_environment().get('a')")
    for name, endpoints, more, is_plain in (
            ("beside_https", f"{far},{secure},http://{MEMBER.endpoint(0)}", {}, False),
            ("without_tls", far, {}, True),
            ("with_http_and_a_ca", f"http://{far}", ca, True),
            ("with_http_beside_https", f"http://{far},{secure}", {}, True),
            ("on_loopback_beside_https", f"127.0.0.1:{PORT},{secure}", {}, True)):
        more = {"endpoints": endpoints, "TENURE_USER": "root:secret", "pages": expired,
                "PYTHONPATH": str(cluster.SOURCE / "python"), **more}
        for client, program, words in (("tool", cluster.TENURE, ("get", "a")),
                                       ("c", cluster.BUILD / "tests/client_once", ("get", "a")),
                                       ("python", sys.executable, python)):
            status, said = run(program, words, **more)
            suite.check(f"a_password_{'goes' if is_plain else 'stays'}: {name} {client}",
                        status == 0 and (client != "c" or "TN_OK" in said) and
                        bool(sent("/v3/auth/authenticate")) == is_plain, said)


def main():
    MEMBER.start_all().wait_ready()
    threading.Thread(target=GATEWAY.serve_forever, daemon=True).start()
    plain_locks_open_no_store()
    migration()
    gateway()
    sessions()
    a_session_changes_no_output()
    outcome_in_json()
    text_of_others()
    passwords()


cluster.play(main, suite, SCRATCH)
