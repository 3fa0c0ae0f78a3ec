"""For secret_languages.test.py: Patroni's client keeps the leader lock, as its main loop does,
until standard input ends. Arguments: endpoints, user, password, and for TLS the files of the CA,
the certificate and its key."""
import select
import sys

from patroni.dcs.etcd3 import Etcd3

hosts, user, password, *files = sys.argv[1:]
tls = dict(zip(("cacert", "cert", "key"), files), protocol="https" if files else "http")
store = Etcd3({"scope": "test", "name": "p1", "hosts": hosts, "username": user,
               "password": password, "ttl": 8, "loop_wait": 1, "retry_timeout": 5, **tls})
store.get_cluster()
assert store.attempt_to_acquire_leader()
store.watch(None, 1)
lease = store.get_cluster().leader.session
print("locked", flush=True)
while not select.select([sys.stdin], [], [], 1)[0]:
    leader = store.get_cluster().leader
    assert leader is not None and (leader.name, leader.session) == ("p1", lease), leader
    assert store.update_leader(None)
assert store.set_config_value("{}")
