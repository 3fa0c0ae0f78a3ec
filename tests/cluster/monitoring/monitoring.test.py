#!/usr/bin/env python3
"""What monitors use: each metric in the dashboard and in the alert rules is served, and the port of
--listen-metrics-urls answers without the certificates that other clients need."""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import cluster  # noqa: E402
import tap  # noqa: E402

PACKAGING = cluster.SOURCE / "packaging"
METRIC = re.compile(r"\b(?:tenure|etcd|process|os|grpc_server)_[a-z0-9_]+\b")
suite = tap.Suite()


def get(port, path):
    """Status and text; status 0 if the server does not answer."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError as error:
        return 0, str(error)


def expressions_of_dashboard():
    panels = json.loads((PACKAGING / "grafana" / "tenure.json").read_text())["panels"]
    return [target["expr"] for panel in panels for target in panel.get("targets", [])]


def expressions_of_rules():
    text = (PACKAGING / "prometheus" / "tenure.rules.yml").read_text()
    return re.findall(r"^ +expr: (.+)$", text, re.MULTILINE)


def is_raised(alert, port, labels=""):
    """Evaluates a rule that has only series and arithmetic, with one member's samples."""
    rules = (PACKAGING / "prometheus" / "tenure.rules.yml").read_text()
    expression = re.search(rf"alert: {alert}\n +expr: (.+)", rules)[1]
    samples = dict(re.findall(r"(?m)^(\w.*) (\S+)$", get(port, "/metrics")[1]))
    return eval(re.sub(METRIC.pattern + r"(\{.*?\})?", lambda one: samples[one[0] + labels],
                       expression))


def followers_are_no_majority(scratch):
    key = scratch / "cluster.key"
    key.touch(0o600)
    key.write_text("5c" * 32)
    members = cluster.Cluster(1, flags=["--cluster-key-file", key], scratch=scratch)
    address = f"127.0.0.1:{members.peer_ports[0]}"
    voter = members.start(0, "--listen-peer", address, "--bootstrap")
    for name in ("f1", "f2"):
        client, peer = cluster.free_ports(2)
        cluster.start([cluster.TENURED, "--name", name, "--data-dir", scratch / name, "--follower",
                       "--join", address, "--listen-peer", f"127.0.0.1:{peer}", "--listen-client",
                       f"127.0.0.1:{client}", *members.flags], stderr=subprocess.DEVNULL)
    suite.check("a_follower_with_its_voter_raises_no_alert", cluster.wait_for(
        lambda: "\ntenure_members_connected 3\n" in get(client, "/metrics")[1]
        and not is_raised("TenureNoMajority", client)), members.log(0))
    voter.kill()
    suite.check("two_followers_without_their_voter_raise_the_alert",
                cluster.wait_for(lambda: is_raised("TenureNoMajority", client)))


def set_quotas(access):
    """Their metrics have no series otherwise. The first one waits for the feature level."""
    def succeeds(words):
        return cluster.run([cluster.TENURE, *words.split(), *access])[0] == 0
    assert cluster.wait_for(lambda: succeeds("quota set q 1MB"))
    for words in ("user add root:word", "user grant root root", "quota set --leases-of root 9",
                  "auth enable", "lease grant 1h --user root:word",
                  "auth disable --user root:word"):
        assert succeeds(words), words


def full_quotas_raise_alerts(access, port):
    def raised():
        return [is_raised("TenureQuotaFull", port, '{prefix="q"}'),
                is_raised("TenureLeaseQuotaFull", port, '{user="root"}')]

    suite.check("quotas_with_room_raise_no_alert", raised() == [False, False])
    for words in ("put q 1", "quota set q 1", "quota set --leases-of root 1"):
        assert cluster.run([cluster.TENURE, *words.split(), *access])[0] == 0, words
    suite.check("full_quotas_raise_their_alerts", cluster.wait_for(lambda: all(raised())))


def main():
    scratch = pathlib.Path(tempfile.mkdtemp(prefix="monitoring-"))
    if not cluster.certify(scratch):
        suite.skip("metrics_are_served", "no openssl here")
        sys.exit(suite.finish())
    client, peer, monitor, other, other_peer = cluster.free_ports(5)
    secure = ["--client-ca", scratch / "ca.pem", "--client-cert", scratch / "node.pem",
              "--client-key", scratch / "node.key"]
    peers = f"a=127.0.0.1:{peer},b=127.0.0.1:{other_peer}"
    with open(scratch / "log", "w") as log:
        cluster.start([cluster.TENURED, "--name", "a", "--data-dir", scratch / "a", "--lease", "1s",
                       "--peers", peers, "--listen-client", f"127.0.0.1:{client}",
                       "--listen-metrics-urls", f"http://127.0.0.1:{monitor}", *secure],
                      stdout=log, stderr=log)
        cluster.start([cluster.TENURED, "--name", "b", "--data-dir", scratch / "b", "--lease", "1s",
                       "--peers", peers, "--listen-client", f"127.0.0.1:{other}", *secure],
                      stdout=log, stderr=log)
    access = ["--endpoints", f"https://127.0.0.1:{client}", "--ca", scratch / "ca.pem",
              "--cert", scratch / "client.pem", "--key", scratch / "client.key"]
    put = [cluster.TENURE, "put", "a", "1", *access]
    suite.check("the_store_is_used", cluster.wait_for(lambda: cluster.run(put)[0] == 0),
                (scratch / "log").read_text())
    cluster.run([cluster.TENURE, "bench", "put", "--count", "10", "--value-size", "1000", *access])
    set_quotas(access)
    status, text = get(monitor, "/metrics")
    suite.check("monitors_need_no_certificate", status == 200, text)
    suite.check("health_is_served_there", get(monitor, "/health")[0] == 200)
    for path in ("/v1/status", "/v3/kv/range", "/"):
        suite.check(f"{path}_is_not", get(monitor, path)[0] == 404)
    said = cluster.run(["etcdctl", "--endpoints", f"127.0.0.1:{monitor}", "--command-timeout", "2s",
                        "get", "a"], env=cluster.environment(ETCDCTL_API="3"))
    suite.check("nor_are_keys_over_grpc", said[0] != 0 and said[1] == "", said)
    said = cluster.run([cluster.TENURED, "--data-dir", scratch / "c", "--listen-client",
                        f"127.0.0.1:{cluster.free_ports(1)[0]}", "--listen-metrics-urls",
                        f"http://127.0.0.1:{monitor}"])
    suite.check("a_port_in_use_ends_the_start", said[0] == 1 and "uses the port" in said[2], said)
    served = set(re.findall(r"^([a-z0-9_]+)[ {]", text, re.MULTILINE))
    for name, expressions in (("dashboard", expressions_of_dashboard()),
                              ("rules", expressions_of_rules())):
        used = [set(METRIC.findall(expression)) for expression in expressions]
        suite.check(f"{name}: each_expression_has_a_metric", used and all(used), expressions)
        missing = set().union(*used) - served
        suite.check(f"{name}: each_metric_is_served", not missing, sorted(missing))
    suite.check("dashboard: it_shows_the_copies",
                any("tenure_copies" in expression for expression in expressions_of_dashboard()))
    selected = re.findall(r'tenure_health_condition\{name=~?"(.*?)"\}',
                          " ".join(expressions_of_rules()))
    conditions = [f'tenure_health_condition{{name="{name}"}}'
                  for names in selected for name in names.split("|")]
    suite.check("rules: each_condition_is_served", conditions and all(
        f"\n{condition} " in text for condition in conditions), (conditions, text))
    number = re.search(r'^etcd_network_peer_sent_bytes_total\{To="[0-9a-f]+"\} (\d+)$', text,
                       re.MULTILINE)
    suite.check("bytes_to_the_other_member_are_counted", number and int(number[1]) > 0, text)
    requests, received, sent = (
        int(re.search(rf"^etcd_{name} (\d+)$", text, re.MULTILINE)[1]) for name in (
            r'server_client_requests_total\{type="unary",client_api_version="unknown"\}',
            "network_client_grpc_received_bytes_total", "network_client_grpc_sent_bytes_total"))
    suite.check("calls_of_clients_and_their_bytes_are_counted",
                requests >= 11 and 10000 < received < 20000 and 0 < sent < received,
                (requests, received, sent))
    full_quotas_raise_alerts(access, monitor)
    followers_are_no_majority(scratch)
    cluster.stop_all()
    subprocess.run(["rm", "-rf", scratch], check=False)
    sys.exit(suite.finish())


try:
    main()
finally:
    cluster.stop_all()
