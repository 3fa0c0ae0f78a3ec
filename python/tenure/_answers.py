"""The answers of servers and proxies, and which of their errors pass."""
from __future__ import annotations

import base64
import contextlib
import http.client
import json
import math
import re
import urllib.parse
from typing import NamedTuple

from ._errors import _AskAgain, Error, _GatewayError, _LoginNeeded, _Transient, _printable

# The error of a clock's rate that is allowed for, unless the cluster states a larger one.
_DRIFT = 0.0005

# After these errors, and each with status 503, another server or a later request can succeed.
_PASSING = {"busy", "joining", "limit", "no_quorum", "repeated", "slow", "stopping", "undecided"}

# Errors of the store have gRPC's numbers. All others get the code "store".
_STORE_CODES = {3: "bad_request", 5: "not_found", 7: "forbidden", 8: "limit"}
# Only these are about the request. Each other one is about the state of a server, which passes.
_STORE_FINAL = {3, 5, 7, 11, 12}
# Number 9 is of both kinds: a learner refuses requests with it. These messages are final.
_STORE_CONFLICTS = ("lease already exists", "authentication is not enabled")
_OVER_QUOTA = "etcdserver: quota exceeded"  # each member refuses alike, until an operator acts
# etcd reports these with status 400 or 500, although a new login helps.
_LOGIN_NEEDED = ("user name is empty", "revision of auth store is old", "revision in header is old")


class _Settings(NamedTuple):
    """What a server states in /v1/status. The defaults are for etcd, which has no such path."""
    drift: float = _DRIFT
    tables: tuple[str, ...] = ()  # the default one first. Empty: the server has only durable locks
    lease_times: tuple[float, ...] = ()  # of these tables, in seconds


def _is_from_server(error: dict, status: int) -> bool:
    """A proxy's page may be JSON, too. But it has neither the name of an error with a message, as
    tenure's own API has, nor one of gRPC's numbers."""
    name, number = error.get("error"), error.get("code", error.get("grpc_code"))
    if not isinstance(error.get("message"), str):
        return False
    if number is not None:
        return number in range(1, 17)
    if status >= 500 and status != 503:
        return (status, name) in ((501, "not_offered"), (504, "timeout"))
    return isinstance(name, str) and re.fullmatch("[a-z_]+", name) is not None


def _error_of_proxy(error: dict, status: int) -> Error:
    """A refusal with a name is final. Without one, it may be that of a proxy's missing route."""
    name = error.get("error")
    text = "".join(f": {one:.200}" for one in (name, error.get("message")) if isinstance(one, str))
    message = _printable(f"status {status}, and no answer of a member{text}")
    if status >= 500:
        return _GatewayError("busy", message)
    if status == 401:
        return _LoginNeeded("unauthorized", message)
    if isinstance(name, str) and name not in _PASSING and status not in (408, 429):
        return Error(_printable(name), message)
    return _Transient("busy", message)


def _decode(text: bytes, status: int) -> dict:
    """An answer, or a line of a stream, as a dictionary. An error of the server is raised. This
    is the one place that decides whether a wait goes on after it (_Transient), or ends."""
    try:
        answer = json.loads(text)
    except ValueError:
        answer = None
    if status == 200 and isinstance(answer, dict) and "error" not in answer:
        return answer
    answer = answer if isinstance(answer, dict) else {}
    answer = answer["error"] if isinstance(answer.get("error"), dict) else answer  # of a stream
    if not _is_from_server(answer, status):
        raise _error_of_proxy(answer, status)
    message = answer["message"]
    if "cause" in answer:  # the message is only the nearest one that etcd has
        message = answer.get("reason", message)
    message = _printable(message)
    number = answer.get("code", answer.get("grpc_code"))
    if status == 401 or number == 16 or number in (2, 3) and message.endswith(_LOGIN_NEEDED):
        raise _LoginNeeded("unauthorized", message)
    if number == 9 and message.endswith(_STORE_CONFLICTS):
        code, passes = "conflict", False
    elif number is not None and answer.get("error") != "witness":
        code = _STORE_CODES.get(number, "store")
        passes = number not in _STORE_FINAL and not message.startswith(_OVER_QUOTA)
    else:
        code = answer["error"]
        passes = code in _PASSING or status == 503
    if "stopping" in (code, answer.get("cause")):  # a new connection may reach another member
        raise _AskAgain(code, message)
    raise (_Transient if passes else Error)(code, message)


def _answer(response: http.client.HTTPResponse) -> dict:
    return _decode(response.read(), response.status)


def _late_answer(response: http.client.HTTPResponse, field: str = "valid_ms") -> dict:
    """Of a renewal. If it asks for a login, or belongs to one, the renewal is still to be made."""
    with contextlib.suppress(_LoginNeeded):
        if field in (answer := _answer(response)):
            return answer
    raise ConnectionAbortedError("the login is slow")


def _stated_settings(response: http.client.HTTPResponse) -> _Settings:
    """From the answer to /v1/status. etcd has no such path, and a proxy may not pass it on. A
    member's own denial is raised, because the check for the other kind would be skipped."""
    if response.status not in (200, 401, 429) and response.status < 500:
        try:
            _answer(response)
        except Error as error:
            if error.code == "forbidden" and not str(error).startswith("status 403"):
                raise
        return _Settings()
    status = _answer(response)
    if "drift_ppm" not in status and "not_ready" in status:
        raise _Transient("joining", status["not_ready"])
    tables = status.get("tables") or ()
    return _Settings(max(_DRIFT, status.get("drift_ppm", 0) / 1e6),
                     tuple(one["name"] for one in tables),
                     tuple(one.get("proposer_ms", math.inf) / 1000 for one in tables))


def _check_answer(response: http.client.HTTPResponse) -> dict:
    """The answer is empty if a server or a proxy does not offer or permit the request."""
    if response.status // 100 == 4 and response.status not in (401, 408, 409, 429):
        response.read()
        return {}
    return _answer(response)


def _kind_answer(response: http.client.HTTPResponse) -> dict:
    """For the check for the other kind. The answer is empty if the request is not offered."""
    try:
        return _check_answer(response) if response.status != 403 else _answer(response)
    except Error as error:
        raise (Error("forbidden", str(error)) if response.status == 403 else error) from None


def _members_answer(response: http.client.HTTPResponse) -> dict:
    """For the question to all members. The page of a proxy is no answer."""
    is_json = "json" in response.getheader("Content-Type", "")
    return (_kind_answer if is_json else _check_answer)(response) or {"stalled": False}


def _with_query(path: str, **fields: str | None) -> str:
    query = urllib.parse.urlencode({field: text for field, text in fields.items() if text},
                                   quote_via=urllib.parse.quote)
    return f"{path}?{query}" if query else path


def _base64(data: bytes) -> str:
    return base64.b64encode(data).decode()
