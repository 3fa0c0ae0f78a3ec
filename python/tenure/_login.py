"""The login of a client with a user and a password."""
from __future__ import annotations

import http.client
import json
import os
import threading

from ._answers import _answer
from ._errors import Error


class _Login:
    """A user's password and token, for all threads of a client."""

    def __init__(self, user: str, password: str) -> None:
        self.token: str | None = None  # None: log in first. "": the servers have no users
        self._body = json.dumps({"name": user, "password": password}).encode()
        self._mutexes: dict[int, threading.Lock] = {}  # by process: a child may inherit one locked

    def __getstate__(self) -> dict:
        return {**self.__dict__, "_mutexes": {}}

    def renew(self, connection: http.client.HTTPConnection, refused: str | None) -> str:
        """A token in place of `refused`. Checking a password is slow, so threads share a login."""
        mutex = self._mutexes.setdefault(os.getpid(), threading.Lock())
        is_locked = mutex.acquire(timeout=connection.timeout)  # its owner's server may be down
        try:
            if self.token == refused:
                self.token = self._ask(connection)
            return self.token
        finally:
            if is_locked:
                mutex.release()

    def refresh(self, sent: str, response: http.client.HTTPResponse) -> None:
        """Keep the successor of the token `sent`, unless another thread has a newer one."""
        if (fresh := response.getheader("Tenure-Token")) and self.token == sent:
            self.token = fresh

    def _ask(self, connection: http.client.HTTPConnection) -> str:
        connection.request("POST", "/v3/auth/authenticate", self._body)
        connection.sock.settimeout(connection.timeout)  # the call before may have had less
        try:
            return _answer(connection.getresponse())["token"]
        except Error as error:
            if "authentication is not enabled" in str(error):
                return ""
            if "authentication failed" in str(error):
                raise Error("unauthorized", f"{error}: check `user` and `password`") from None
            raise
