#!/usr/bin/env python3
"""Members run as under a Helm chart for etcd: they have DNS names, listen on the wildcard address,
and get new IP addresses. One is configured by flags, one by environment variables, and one by a
file."""
import concurrent.futures
import json
import os
import pathlib
import socket
import struct

from etcd_world import EtcdWorld, members_restart_one_after_the_other
from world import PATIENCE, eventually, expect, hosts, play, store

UNSET = """wal-dir:
discovery: null
discovery-srv: ~
cors: ''
client-transport-security:
  cert-file:
  auto-tls: false
"""
LOGINS_COUNT = 16  # at each member
RENEWALS_COUNT = 3000  # three times nghttp2's limit for a reset flood
DATA, HEADERS, RESET, SETTINGS, GOAWAY, WINDOW = 0, 1, 3, 4, 7, 8  # HTTP/2 frame types
ACK, END, END_HEADERS, CANCEL = 1, 1, 4, 8


def configure(world, host, state, election_ms=2000):
    options = {
        "name": host.short, "data-dir": "/var/lib/tenure",
        "listen-client-urls": "http://0.0.0.0:2379",
        "advertise-client-urls": f"http://{host.name}:2379",
        "listen-peer-urls": "http://0.0.0.0:2380",
        "initial-advertise-peer-urls": f"http://{host.name}:2380",
        "initial-cluster": ",".join(f"{one.short}=http://{one.name}:2380" for one in world.members),
        "initial-cluster-state": state, "initial-cluster-token": "chart",
        "election-timeout": election_ms, "snapshot-count": 10000,
        "enable-grpc-gateway": "true"}.items()
    host.write("options.yml", "".join(f"{key}: {value}\n" for key, value in options) + UNSET)
    flags = " ".join(f"--{key}={value}" for key, value in options)
    variables = " ".join(f"ETCD_{key.upper().replace('-', '_')}={value}" for key, value in options)
    world.lines[host] = {"a": f"tenured {flags} --cert-file=",
                         "b": f"env {variables} ETCD_CERT_FILE= tenured",
                         "c": "tenured --config-file options.yml"}[host.short]


def post(world, host, address, path, body, more=""):
    return json.loads(world.sh(host, f"curl -sSg -m 60 {more} 'http://{address}:2379/v3/{path}' "
                                     f"-d '{json.dumps(body)}'"))


def three_hosts_start_from_flags_variables_and_a_file(world):
    world.members = [world.add(name) for name in "abc"]
    for host in world.members:
        configure(world, host, "new", election_ms=1000)
        world.start(host)
    world.await_health()
    world.await_voters()
    world.fill()


def the_wildcard_address_has_both_families(world):
    for host in world.members:
        for address in ("127.0.0.1", *(("[::1]", f"[{host.address6}]") if host.address6 else ())):
            eventually(f"{host.name} answers at {address}", lambda: "header" in post(
                world, host, address, "kv/range", {"key": "AA=="}))


def a_proxy_on_the_same_host_passes_its_own_name(world):
    for host in world.members:
        eventually("the request is served", lambda: "header" in post(
            world, host, "127.0.0.1", "kv/range", {"key": "AA=="}, "-H 'Host: store.example'"))


def the_election_timeout_is_changed_one_member_at_a_time(world):
    """The minimum lease TTL is one and a half election timeouts, rounded up to seconds."""
    def shortest_leases():
        return {world.call(host, "lease/grant", TTL=1)["TTL"] for host in world.members}

    expect(shortest_leases() == {"2"}, "the former timeout counts", shortest_leases())
    for host in world.members:
        configure(world, host, "new")
    members_restart_one_after_the_other(world)
    eventually("the new timeout counts", lambda: shortest_leases() == {"3"})


def all_hosts_get_new_addresses_at_once(world):
    for host in world.members:
        world.stop(host)
    for number, host in enumerate(world.members, 11):
        hosts.ip_batch([f"address del {host.address}/24 dev eth0",
                        f"address add 10.0.0.{number}/24 dev eth0"], host.prefix)
        host.address = f"10.0.0.{number}"
    world.network.publish_names()
    for host in world.members:
        world.start(host)
    world.await_health()
    world.await_voters()


def a_member_with_an_emptied_volume_is_removed_and_added(world):
    """Its id is a number in JSON, as `etcdctl member list -w json` prints it."""
    first, _, lost = everyone = world.members
    identity = int(world.call(lost, "maintenance/status")["header"]["member_id"])
    world.members = everyone[:2]
    world.stop(lost)
    world.sh(lost, "rm -r /var/lib/tenure")

    def is_removed():
        post(world, first, first.address, "cluster/member/remove", {"ID": identity})
        return lost.short not in world.voters(first)

    eventually("the member is removed", is_removed)
    world.call(first, "cluster/member/add", peerURLs=[f"http://{lost.name}:2380"])
    world.members = everyone
    configure(world, lost, "existing")
    world.start(lost)
    world.await_health()
    world.await_voters()


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def a_client_cancels_each_stream_after_its_answer(world):
    """KeepAliveOnce of etcd's Go client does this. The test sends raw frames, because a library
    would hide that the connection was closed."""
    fields = ((":method", "POST"), (":scheme", "http"), (":authority", "localhost"),
              (":path", "/etcdserverpb.Lease/LeaseKeepAlive"), ("content-type", "application/grpc"))
    head = b"".join(bytes([0, len(name), *name.encode(), len(value), *value.encode()])
                    for name, value in fields)
    renewal = struct.pack(">BI", 0, 2) + bytes([1 << 3, 99])  # field 1 is the lease
    world.call(world.members[0], "lease/grant", ID=99, TTL=store.LEASE_SECONDS)
    for host in world.members:
        with world.connect(host, PATIENCE) as connection, connection.makefile("rb") as answers:
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)
                               + frame(WINDOW, 0, 0, struct.pack(">I", 2**30)))
            for stream in range(1, 2 * RENEWALS_COUNT, 2):
                connection.sendall(frame(HEADERS, END_HEADERS, stream, head)
                                   + frame(DATA, 0, stream, renewal))
                kind = of = None
                while (kind, of) != (DATA, stream):
                    high, low, kind, flags, of = struct.unpack(">BHBBI", answers.read(9))
                    payload = answers.read(high << 16 | low)
                    is_refused = of == stream and (kind == RESET or flags & END)
                    expect(kind != GOAWAY and not is_refused,
                           f"{host.name} answers renewal {stream // 2}", (kind, payload))
                    if kind == SETTINGS and not flags & ACK:
                        connection.sendall(frame(SETTINGS, ACK, 0))
                connection.sendall(frame(RESET, 0, stream, struct.pack(">I", CANCEL)))


def many_clients_log_in_at_once(world):
    for words in (f"user add root:{store.PASSWORD}", "user grant-role root root", "auth enable"):
        world.etcdctl(world.members[0], words)
    world.log_in()
    world.await_traffic()
    clients = [store.Client(world, host) for host in world.members for _ in range(LOGINS_COUNT)]
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as threads:
        answers = list(threads.map(lambda one: one.call("kv/range", key=store.key_of(0)), clients))
    expect(all(one.get("kvs") for one in answers), "each is served at its first try", answers)


def logins_get_their_share_of_a_busy_processor(world):
    """Compares with the CPU time that a competing process gets, not with wall-clock time."""
    def used_ns(process):
        return sum(int(path.read_text().split()[0])
                   for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/schedstat"))

    processors = sorted(os.sched_getaffinity(0))
    with world.traffic.paused():
        for host in world.members:
            server = world.servers[host]
            world.sh(host, f"taskset -apc {processors[0]} {server.pid}")
            rival = world.background(host, f"exec taskset -c {processors[0]} sha256sum /dev/zero",
                                     "rival")
            own_ns, rivals_ns = -used_ns(server), -used_ns(rival)
            for _ in range(5):
                store.Client(world, host).call("auth/authenticate", name="root",
                                               password=store.PASSWORD)
            own_ns, rivals_ns = own_ns + used_ns(server), rivals_ns + used_ns(rival)
            rival.kill()
            world.sh(host, f"taskset -apc {','.join(map(str, processors))} {server.pid}")
            expect(3 * own_ns > rivals_ns, f"{host.name} gets its share", (own_ns, rivals_ns))


play(EtcdWorld,
     three_hosts_start_from_flags_variables_and_a_file,
     the_wildcard_address_has_both_families,
     a_proxy_on_the_same_host_passes_its_own_name,
     the_election_timeout_is_changed_one_member_at_a_time,
     all_hosts_get_new_addresses_at_once,
     a_member_with_an_emptied_volume_is_removed_and_added,
     a_client_cancels_each_stream_after_its_answer,
     many_clients_log_in_at_once,
     logins_get_their_share_of_a_busy_processor)
