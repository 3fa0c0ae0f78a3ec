"""etcd's API over gRPC, with the requests and answers as the JSON that the gateway has for them. So
etcd_differential.test.py can send the same requests either way.

The messages are made from the tables in src/server/etcd/messages.c. etcd itself takes part in each
comparison, so a wrong table would be noticed. Needs Debian's packages python3-grpcio and
python3-protobuf.
"""
import collections
import json
import pathlib
import re
import threading

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

SOURCE = pathlib.Path(__file__).resolve().parents[3] / "src"
FIELD = descriptor_pb2.FieldDescriptorProto
KINDS = {"BYTES": FIELD.TYPE_BYTES, "TEXT": FIELD.TYPE_STRING, "INT64": FIELD.TYPE_INT64,
         "UINT64": FIELD.TYPE_UINT64, "UINT32": FIELD.TYPE_UINT32, "BOOL": FIELD.TYPE_BOOL,
         "MESSAGE": FIELD.TYPE_MESSAGE, "ENUM": FIELD.TYPE_ENUM}
ROW = re.compile(r'(?:ROW|NAMED)\((\w+), (\d+), (?:"(\w+)",\s*)?(\w+),\s*'
                 r'(LIST\(|ONEOF\()?(\w+)(?:\((\w+)\))?')
NAMES = re.compile(r"\*const (\w+)\[\] = {([^}]*), NULL}")

# The method of a path, its request and its response.
METHODS = {
    "kv/range": ("KV/Range", "range_request", "range_response"),
    "kv/put": ("KV/Put", "put_request", "put_response"),
    "kv/deleterange": ("KV/DeleteRange", "delete_range_request", "delete_range_response"),
    "kv/txn": ("KV/Txn", "txn_request", "txn_response"),
    "kv/compaction": ("KV/Compact", "compaction_request", "header_response"),
    "lease/grant": ("Lease/LeaseGrant", "lease_grant_request", "lease_grant_response"),
    "lease/revoke": ("Lease/LeaseRevoke", "lease_revoke_request", "header_response"),
    "kv/lease/revoke": ("Lease/LeaseRevoke", "lease_revoke_request", "header_response"),
    "lease/timetolive": ("Lease/LeaseTimeToLive", "lease_time_to_live_request",
                         "lease_time_to_live_response"),
    "lease/leases": ("Lease/LeaseLeases", "header_response", "lease_leases_response"),
    "lease/keepalive": ("Lease/LeaseKeepAlive", "lease_keep_alive_request",
                        "lease_keep_alive_response"),
    "watch": ("Watch/Watch", "watch_request", "watch_response"),
    "auth/enable": ("Auth/AuthEnable", "header_response", "header_response"),
    "auth/authenticate": ("Auth/Authenticate", "authenticate_request", "authenticate_response"),
    "auth/user/add": ("Auth/UserAdd", "user_add_request", "header_response"),
    "auth/user/grant": ("Auth/UserGrantRole", "user_grant_role_request", "header_response"),
    "auth/role/add": ("Auth/RoleAdd", "role_add_request", "header_response"),
    "auth/role/get": ("Auth/RoleGet", "role_request", "role_response"),
    "auth/role/grant": ("Auth/RoleGrantPermission", "role_grant_permission_request",
                        "header_response"),
    "auth/role/revoke": ("Auth/RoleRevokePermission", "role_revoke_permission_request",
                         "header_response"),
}
STREAMS = {"lease/keepalive", "watch"}
STATUS_OF = {3: 400, 11: 400, 16: 401, 7: 403, 5: 404, 9: 412, 8: 429, 12: 501, 14: 503}
ANSWER_SECONDS = 30.0
STREAM_SECONDS = 120.0  # a watch stays for up to 2,000 requests


def read_messages():
    """The classes of all messages, by name."""
    text = (SOURCE / "server/etcd/messages.c").read_text()
    names = {found[1]: re.findall(r'"(\w+)"', found[2]) for found in NAMES.finditer(text)}
    file = descriptor_pb2.FileDescriptorProto(name="etcd", package="e", syntax="proto3")
    messages = {}
    for name, number, other, member, rank, kind, of in ROW.findall(text):
        if name not in messages:
            messages[name] = file.message_type.add(name=name)
        field = messages[name].field.add(
            name=other or member, number=int(number),
            type=KINDS[kind],
            label=FIELD.LABEL_REPEATED if rank == "LIST(" else FIELD.LABEL_OPTIONAL)
        if rank == "ONEOF(":
            if not messages[name].oneof_decl:
                messages[name].oneof_decl.add(name="which")
            field.oneof_index = 0
        if kind == "MESSAGE":
            field.type_name = f".e.{of}"
            if f"{of}_rows[]" not in text and of not in messages:  # it has no fields
                messages[of] = file.message_type.add(name=of)
        elif kind == "ENUM":
            field.type_name = f".e.{name}.enum_{of}"
            values = messages[name].enum_type.add(name=f"enum_{of}")
            for value, word in enumerate(names[of]):
                values.value.add(name=word, number=value)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    factory = message_factory.MessageFactory(pool)
    return {name: factory.GetPrototype(pool.FindMessageTypeByName(f"e.{name}"))
            for name in messages}


MESSAGES = read_messages()


def from_json(name, body):
    """The messages in a body, one behind the other."""
    decoder = json.JSONDecoder()
    found, at = [], 0
    while at < len(body):
        message, at = decoder.raw_decode(body, at)
        found.append(json_format.ParseDict(message, MESSAGES[name](), ignore_unknown_fields=True))
    return found


def to_json(message):
    return json.dumps(json_format.MessageToDict(message, preserving_proto_field_name=True),
                      separators=(",", ":"))


class Connection:
    """One connection to a server, which gets one request after the other."""

    def __init__(self, port):
        self.port = port
        self.channel = grpc.insecure_channel(
            f"127.0.0.1:{port}", [("grpc.use_local_subchannel_pool", 1),
                                  ("grpc.max_receive_message_length", -1)])
        self.stubs = {}  # the way to call each path
        self.requests = collections.deque()
        self.stream = None  # the answers of a watch
        self.is_over = threading.Event()  # the client sends no more messages

    def close(self):
        self.is_over.set()
        self.channel.close()

    def send(self, requests):
        """Paths, bodies and tokens. Each is sent when its answer is wanted. So a server never has
        two of them, whose order it would not keep."""
        self.requests.extend(requests)

    def stub(self, path):
        if path not in self.stubs:
            method, _, response = METHODS[path]
            make = self.channel.stream_stream if path in STREAMS else self.channel.unary_unary
            self.stubs[path] = make(f"/etcdserverpb.{method}",
                                    lambda message: message.SerializeToString(),
                                    MESSAGES[response].FromString)
        return self.stubs[path]

    def call(self):
        """One message, or several of a stream."""
        path, body, token = self.requests.popleft()
        request = METHODS[path][1]
        messages = from_json(request, body)
        stub = self.stub(path)
        metadata = [("token", token)] if token else []
        if path not in STREAMS:
            return stub(messages[0] if messages else MESSAGES[request](), ANSWER_SECONDS, metadata)
        return stub(self.stay(messages) if path == "watch" else iter(messages), STREAM_SECONDS,
                    metadata)

    def stay(self, messages):
        yield from messages
        self.is_over.wait()

    def head(self):
        """Begin a watch."""
        self.stream = self.call()

    def line(self):
        """One message of a watch."""
        try:
            return f'{{"result":{to_json(next(self.stream))}}}'
        except (grpc.RpcError, StopIteration) as error:
            raise ConnectionError(str(error)) from error

    def answer(self):
        is_stream = self.requests[0][0] in STREAMS
        try:
            found = self.call()
            return 200, ("".join(f'{{"result":{to_json(one)}}}\n' for one in found) if is_stream
                         else to_json(found))
        except grpc.RpcError as error:
            code = error.code().value[0]
            return STATUS_OF.get(code, 500), json.dumps({"error": error.details(), "code": code})
