"""The client of a cluster's servers."""
from __future__ import annotations

import functools
import http.client
import json
import math
from typing import Any, Callable

from ._answers import _Settings, _answer, _check_answer, _stated_settings, _with_query
from ._calls import _Call
from ._connections import _cancellable, _Connection, _expect_not_cancelled
from ._durable import _DurableClaim, DurableLock
from ._environment import _options_of_environment
from ._errors import Error, _LoginNeeded, _Transient, _check_seconds
from ._holding import Holding
from ._keys import _KeyCalls
from ._leader import _LEADER_TABLE, _LeaderClaim, _NestingClaim, _is_one_leader
from ._login import _Login
from ._other_kind import _CHECK_LABEL
from ._plain import Lock
from ._queue import _LIMIT_MAX, _WRITER, Holder, _durable_holders, _keys_below
from ._registration import Registration, _Keeper, _register
from ._servers import _Endpoints, _Server, _servers_of
from ._sockets import _Tls
from ._threads import _WAIT_MAX, _Latch, now


class Client(_KeyCalls):
    """Locks and keys through the servers at `endpoints`: "HOST:PORT", several with commas.

    `ca`, a file with CA certificates (PEM), turns TLS on: then only servers with a certificate of
    these CAs are trusted. If one endpoint begins with https://, all on other machines have TLS.
    An endpoint that begins with http:// never has it.

    `certificate` and `key` are the files of this client. New connections use renewed files.
    `timeout` is the longest time in seconds for each step of a call, such as making the connection.
    The wait for a lock and the check for the other kind of lock have limits of their own.

    With `user` and `password` the client logs in, and again when its login has ended. A client may
    be used by all threads, and by children of fork(). It keeps its connections for the next
    calls, until close() or the end of `with`.

    Keys and values are str or bytes. A str is stored as UTF-8, and other bytes come back in a str
    as surrogates (surrogateescape). A call for keys tries all endpoints, again and again, for its
    `timeout`: by default the client's, and with math.inf for ever. With 0 it makes one round.
    Then it raises the Error "timeout". A write is executed at most once. If its answer is lost, the
    client gets the result from another member. After any Error but OutcomeUnknown it was not done.
    """

    def __init__(self, endpoints="127.0.0.1:2379", *, ca=None, certificate=None, key=None,
                 timeout=5.0, user=None, password=None):
        if (user is None) != (password is None):
            raise ValueError("a login needs both `user` and `password`")
        if isinstance(endpoints, bytes) or not hasattr(endpoints, "split"):
            raise TypeError(f"endpoints={endpoints!r}: write one str with commas, such as "
                            '"db1:2379,db2:2379"')
        _check_seconds("timeout", timeout)
        self._login = None if user is None else _Login(user, password)
        tls = None if ca is None and certificate is None else _Tls(ca, certificate, key)
        self._has_certificate = certificate is not None
        self.timeout = timeout
        self.servers = _servers_of(endpoints, tls, self._login)
        self._endpoints = _Endpoints(self.servers)
        self._has_warned_of_ttl = False
        self._is_closed = False

    @classmethod
    def from_environment(cls, **options: Any) -> Client:
        """A client with the variables of the command `tenure`: TENURE_ENDPOINTS, TENURE_CA (or
        TENURE_CACERT), TENURE_CERT, TENURE_KEY, TENURE_USER, TENURE_PASSWORD_FILE and
        TENURE_TIMEOUT. The options are those of Client(), and each replaces its variable."""
        return cls(**_options_of_environment(options))

    def close(self) -> None:
        """Close the idle connections, and refuse further calls. The client's locks, registrations
        and watches go on, and so do calls that have begun."""
        self._is_closed = True
        for server in self.servers:
            server.pool.close()

    def __enter__(self) -> Client:
        self._expect_open()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _expect_open(self) -> None:
        if self._is_closed:
            raise Error("closed", "the client is closed: make a new one, or close it later")

    def _begin_call(self, timeout: float | None) -> _Call:
        self._expect_open()
        return _Call(self, timeout)

    def lock(self, name, *, wait=None, table=None, ttl=None, label=None, on_lost=None):
        """A plain lock, for `with` or `async with`, or for acquire() and release().

        wait      how many seconds to wait for it; 0 tries once. [no limit]
        table     the lease table: it decides how soon others can get the lock of a program that
                  has crashed. [the servers' first table]
        ttl       others get the lock so many seconds after its last renewal, also if that is more
                  than the lease time. held() never promises more than a lease time, so a longer ttl
                  outlasts no longer fault, and gets a warning: use durable_lock() for that. [the
                  lease time of the table]
        label     a text that `tenure who` shows
        on_lost   a function that gets the lock when it can't be kept, while a quarter of the time
                  that remaining() had at first is left. It runs in a thread of its own. The program
                  must then stop its work.
        """
        return self._plain_lock(_NestingClaim, name, wait, table, ttl, label, on_lost)

    def lead(self, name, *, wait=None, ttl=None, label=None, on_lost=None):
        """The leadership `name`: a lock of the table "leader", whose lease time is short. If the
        leader crashes, the next one takes over within about a second. It also takes the name in
        the first table, so it excludes lock(), durable_lock() and `tenure lock`. It waits for a
        leader of etcd's election, although etcd's clients do not wait for it."""
        return self._plain_lock(_LeaderClaim, name, wait, _LEADER_TABLE, ttl, label, on_lost)

    def _plain_lock(self, claim: type, name: str, wait: float | None, table: str | None,
                    ttl: float | None, label: str | None,
                    on_lost: Callable[[Holding], Any] | None) -> Lock:
        self._expect_open()
        _check_seconds("ttl", ttl)
        body = {"name": name, "table": table, "label": label,
                "ttl_ms": None if ttl is None else int(ttl * 1000)}
        return Lock(name, functools.partial(claim, self, body, wait, on_lost))

    def durable_lock(self, name: str, *, wait: float | None = None, shared: bool = False,
                     limit: int | None = None, ttl: float = 10, label: str | None = None,
                     on_lost: Callable[[Holding], Any] | None = None) -> DurableLock:
        """A lock in the key-value store, as of `tenure lock --durable`. It outlives a restart of
        all servers, and works with etcd, too. Waiters get it in their order.

        shared    True: a reader, which holds the lock together with other readers
        limit     one of at most so many holders. All of them must name the same limit
        ttl       others get the lock so many seconds after its last renewal. It is raised to at
                  least 1.5 election timeouts, and rounded up to whole seconds

        Without `shared` and `limit` it is a writer, which excludes all others. The other options
        are those of lock(). It excludes lock() of the same name, too, but use one kind for a name:
        their tokens can't be compared.
        """
        self._expect_open()
        if not isinstance(name, str) or not name:
            raise ValueError(f"name={name!r}: a lock needs a name, as a str")
        if limit is not None and shared:
            raise ValueError("a lock is shared or has a limit: leave one of them out")
        if limit is not None and (type(limit) is not int or not 1 <= limit <= _LIMIT_MAX):
            raise ValueError(f"limit={limit!r}: write a whole number from 1 to {_LIMIT_MAX}")
        _check_seconds("ttl", ttl)
        if not 0 < ttl < math.inf:
            raise ValueError(f"ttl={ttl!r}: write a number of seconds above 0")
        kind = "shared" if shared else _WRITER if limit is None else f"limit{limit}"
        return DurableLock(name, functools.partial(_DurableClaim, self, name, wait, on_lost, kind,
                                                   math.ceil(ttl), label or ""))

    def register(self, key: str | bytes, value: str | bytes, *, ttl: float = 10,
                 timeout: float | None = None) -> Registration:
        """Set a key, and keep it in the store until the registration's close() or the program's
        exit. An existing key is overwritten. `timeout` limits only this first write.

        No fault ends a registration: it warns, and writes a lost key again. It leaves the key of a
        later registration alone. After a crash the key expires within `ttl` seconds.
        """
        return _register(_Keeper(self, key, value, ttl, timeout))

    def who(self, name: str, *, table: str | None = None) -> list[Holder]:
        """The holders of a name, in all tables and of its durable lock, or only in `table`. The
        list is empty if the name is free. It may be out of date at once, so it gives no right to
        act."""
        self._expect_open()
        return self._who(name, table, _Latch())

    def _who(self, name: str, table: str | None, stop: _Latch) -> list[Holder]:
        if not isinstance(name, str) or not name:
            raise ValueError(f"name={name!r}: a lock needs a name, as a str")
        try:
            return self._endpoints.ask(functools.partial(self._read_holders, name, table, stop))
        except _Transient as error:
            raise Error(error.code, str(error)) from None

    def _read_holders(self, name: str, table: str | None, stop: _Latch,
                      server: _Server) -> list[Holder]:
        def read(connection: _Connection) -> list[Holder]:
            def get(path: str, read: Callable = _answer, **fields: str) -> Any:
                return self._post(connection, _with_query(path, **fields), None, read=read)[0]

            if server.is_unfit(timeout, connection):  # it would call each name free
                raise _Transient("no_quorum", f"{server.endpoint} has no quorum, or no vote")
            settings = _Settings(tables=(table,)) if table else get("/v1/status", _stated_settings)
            holders, lacks_member, clients = [], False, {}
            for one in settings.tables:
                who = get("/v1/who", name=name, table=one, ask="1")
                label = who.get("holder", {}).get("label", "")
                lacks_member |= bool(who.get("missing"))
                if who["state"] != "free" and label != _CHECK_LABEL:
                    holders.append(Holder(label, who.get("token", 0), one))
                    clients[one] = who.get("holder", {})
            if _is_one_leader(clients, settings):
                del holders[0]
            # A read of keys would open the store of a cluster that does not use it.
            if not table and get("/v1/durable", _check_answer, name=name).get("in_use", True):
                prefix = name.encode() + b"/"
                keys, _ = self._post(connection, "/v3/kv/range", {
                    **_keys_below(prefix), "sort_target": "CREATE", "sort_order": "ASCEND"})
                holders += _durable_holders(prefix, keys.get("kvs", []))
            if not holders and lacks_member and not is_free_at_majority(get):
                raise _Transient("no_quorum", f'{server.endpoint} knows no holder of "{name}", but '
                                              "a member that does not answer may have one")
            return holders

        def is_free_at_majority(get: Callable) -> bool:
            """A member that has just started, or is cut off from the owner, has not learned of it.
            The acceptors answer only about the first table. A refused query shows nothing."""
            status = get("/v1/status", _check_answer)
            plain = get("/v1/plain", _check_answer, name=name)
            is_first = not table or table in [one["name"] for one in status.get("tables", [])[:1]]
            return bool(plain) and not (status.get("restart_wait_ms") or plain.get("restarting") or
                                        is_first and plain.get("in_use"))

        timeout = _WAIT_MAX if self.timeout is None else self.timeout
        _expect_not_cancelled(stop)
        connection = server.reuse(timeout, len(self.servers) == 1)
        return server.call(timeout, _cancellable(read, connection, stop), connection)

    def _post(self, connection: http.client.HTTPConnection, path: str,
              body: dict | list[dict] | None, patience: float | None = None,
              read: Callable[[http.client.HTTPResponse], Any] = _answer,
              stop: _Latch | None = None) -> tuple[Any, float]:
        """Make a call. Returns the answer, and the time before the request was sent, from which the
        time of a lock counts. `patience` replaces the connection's timeout for the answer.
        A list is sent as the messages of a stream. Without a body the method is GET.
        After `stop` nothing is sent, also if a step needs a new connection."""
        login = self._login
        token = None if login is None else login.token
        send = _cancellable(functools.partial(self._send, connection, path, body, patience, read),
                            connection, stop)
        if login is not None and token is None:
            token = _cancellable(login.renew, connection, stop)(connection, None)
        try:
            try:
                return send(token)
            except _LoginNeeded:
                if login is None:
                    raise
                return send(_cancellable(login.renew, connection, stop)(connection, token))
        except _LoginNeeded as error:
            raise self._failed_login(error) from None

    def _send(self, connection: http.client.HTTPConnection, path: str,
              body: dict | list[dict] | None, patience: float | None,
              read: Callable[[http.client.HTTPResponse], Any],
              token: str | None) -> tuple[Any, float]:
        """One request of _post(). It is not repeated after a login."""
        messages = [body] if isinstance(body, dict) else body or []
        data = "\n".join(map(json.dumps, messages)).encode() or None
        sent = now()
        connection.request("GET" if body is None else "POST", path, data,
                           {"Authorization": token} if token else {})
        if patience is not None:
            connection.sock.settimeout(patience)
        with connection.getresponse() as response:
            if token:
                self._login.refresh(token, response)
            return read(response), sent

    def _failed_login(self, error: _LoginNeeded) -> Error:
        """For a request that is refused even after a login, or if the client has no password."""
        if self._login is not None:
            return _Transient(error.code, str(error))
        advice = (". Or give the Client `user` and `password`" if self._has_certificate else
                  ": give the Client `user` and `password`, or a certificate")
        return Error(error.code, f"{error}{advice}")
