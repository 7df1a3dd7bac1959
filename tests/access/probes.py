# SPDX-License-Identifier: Apache-2.0
"""The test requests for each method. The server's rules (methods.py) say who may call it. If that
depends on the request, the probe lists the permitted users besides root."""
import socket
import typing

from etcd import rpc_pb2
from guarded import (ALL_KEYS, AUTH, CLUSTER, KV, LEASE, MAINTENANCE, OWN_CLUSTER, OWN_DATABASE,
                     OWN_KV, OWN_STORAGE, PASSWORD, READ, READ_WRITE)
from methods import METHODS

LOCK, ELECTION = "/v3lockpb.Lock/", "/v3electionpb.Election/"
PREFIX_A = {"key": b"a/", "range_end": b"a0"}
BEYOND_A = {"key": b"a/", "range_end": b"c"}
# Reserves a port without listening on it.
UNANSWERED = socket.socket()
UNANSWERED.bind(("127.0.0.1", 0))
NOBODYS_ADDRESS = "127.0.0.1:{}".format(UNANSWERED.getsockname()[1])
SPAN_A, SPAN_ALL = ({"span": {"keyspace": {}, "prefix": prefix}} for prefix in (b"a/", b""))
READER, WRITER, USERS = {"reader"}, {"writer"}, {"plain", "reader", "writer", "spare"}


class Probe(typing.NamedTuple):
    """`request` is a request, a list of requests, or a function that builds one from a Guarded.
    `undo` restores the users after a permitted call; None means that a new server is needed."""
    path: str
    what: str
    request: typing.Any = {}
    users: set = frozenset()
    undo: typing.Callable | None = lambda guarded: None
    is_only_for_root: bool = False  # Whatever the method's rule says.

    @property
    def method(self):
        return METHODS[self.path]

    @property
    def wires(self):
        return ["grpc", "json"] if self.method.json_path else ["grpc"]

    @property
    def may_be_stale(self):
        return "stale" in self.what

    def requests(self, guarded):
        request = self.request(guarded) if callable(self.request) else self.request
        return request if isinstance(request, list) else [request]


def commit_of(*keys):
    return {"may_apply_twice": True,
            "mutations": [{"keyspace": {}, "put": {"key": key}} for key in keys]}


def check_of(span):
    return lambda guarded: {
        "read_sets": [guarded.must(OWN_DATABASE + "Read", queries=[span]).read_set]}


def changes_of(scope):
    def request(guarded):
        guarded.must(OWN_DATABASE + "Keyspace", configure={"keep_changes_for_ms": 3_600_000})
        return {"after_revision": guarded.must(OWN_DATABASE + "Read").point.revision, **scope}
    return request


def member(guarded):
    return {"ID": guarded.must(CLUSTER + "MemberList").members[0].ID}


def leader_key(key):
    def request(guarded):
        revision = guarded.must(KV + "Range", key=key).kvs[0].create_revision
        return {"leader": {"name": b"a", "key": key, "rev": revision}}
    return request


def txn(compare=(), success=(), failure=()):
    return {"compare": list(compare), "success": list(success), "failure": list(failure)}


def value_is(key, value):
    return {"key": key, "target": rpc_pb2.Compare.VALUE, "value": value}


def read(**fields):
    return {"request_range": fields}


def put(key, **fields):
    return {"request_put": {"key": key, "value": b"new", **fields}}


def watch(**fields):
    return {"create_request": {"start_revision": 1, **fields}}


def undo(path, **fields):
    return lambda guarded: guarded.must(path, **fields)


def disable_users(guarded):
    if not guarded.has_users:
        guarded.root.token = guarded.token_of("root")
        guarded.must(AUTH + "AuthDisable")
        guarded.root.token = ""


def add_spare_user(guarded):
    guarded.add_user("spare", "reads-a")


GUESS = value_is(b"a/named", b"guess")
GUESS_OF_FOREIGN = value_is(b"b/named", b"guess")
CHANGES_OF_FOREIGN = {"key": b"b/", "range_end": b"b0", "target": rpc_pb2.Compare.MOD,
                      "mod_revision": 1}
WRITES_OWN = [put(b"a/named")]

ETCDS = [
    Probe(KV + "Range", "own key", {"key": b"a/named"}, READER),
    Probe(KV + "Range", "own prefix", PREFIX_A, READER),
    Probe(KV + "Range", "own prefix, stale", {**PREFIX_A, "serializable": True}, READER),
    Probe(KV + "Range", "foreign key", {"key": b"b/named"}),
    Probe(KV + "Range", "wider than own", BEYOND_A),
    Probe(KV + "Range", "from own on", {"key": b"a/", "range_end": b"\0"}),
    Probe(KV + "Range", "count of all", {**ALL_KEYS, "count_only": True}),
    Probe(KV + "Range", "names of all, stale",
          {**ALL_KEYS, "keys_only": True, "serializable": True}),
    Probe(KV + "Range", "all, of the past", {**ALL_KEYS, "revision": 2}),
    Probe(KV + "Range", "reversed range", {"key": b"b", "range_end": b"a"}),
    Probe(KV + "RangeStream", "own prefix", PREFIX_A, READER),
    Probe(KV + "RangeStream", "wider than own", BEYOND_A),
    Probe(KV + "RangeStream", "all, stale", {**ALL_KEYS, "serializable": True}),
    Probe(KV + "Put", "own key", {"key": b"a/new", "value": b"x"}, WRITER),
    Probe(KV + "Put", "own key, tells what it was",
          {"key": b"a/named", "value": b"x", "prev_kv": True}),
    Probe(KV + "Put", "own key on a foreign lease", {"key": b"a/new", "lease": 7002}),
    Probe(KV + "Put", "foreign key", {"key": b"b/named", "value": b"x"}),
    Probe(KV + "DeleteRange", "own key", {"key": b"a/named"}, WRITER),
    Probe(KV + "DeleteRange", "own key, tells what it was", {"key": b"a/named", "prev_kv": True}),
    Probe(KV + "DeleteRange", "wider than own", BEYOND_A),
    Probe(KV + "DeleteRange", "all", ALL_KEYS),
    Probe(KV + "Txn", "compares and reads own", txn([GUESS], [], [read(key=b"a/named")]), READER),
    Probe(KV + "Txn", "compares and writes own", txn([GUESS], WRITES_OWN, WRITES_OWN)),
    Probe(KV + "Txn", "writes own", txn([], WRITES_OWN), WRITER),
    Probe(KV + "Txn", "compares foreign",
          txn([GUESS_OF_FOREIGN], [read(key=b"a/named")], [read(key=b"a/named")])),
    Probe(KV + "Txn", "compares a foreign range, writes own",
          txn([CHANGES_OF_FOREIGN], WRITES_OWN, WRITES_OWN)),
    Probe(KV + "Txn", "reads foreign if it fails", txn([GUESS], [], [read(key=b"b/named")])),
    Probe(KV + "Txn", "reads all, nested", txn([], [{"request_txn": txn([], [read(**ALL_KEYS)])}])),
    Probe(KV + "Txn", "writes foreign, nested",
          txn([], [*WRITES_OWN, {"request_txn": txn([], [put(b"b/named")])}])),
    Probe(KV + "Txn", "writes own on a foreign lease", txn([], [put(b"a/new", lease=7002)])),
    Probe(KV + "Txn", "deletes wider than own", txn([], [{"request_delete_range": BEYOND_A}])),
    Probe("/etcdserverpb.Watch/Watch", "own prefix", watch(**PREFIX_A), READER),
    Probe("/etcdserverpb.Watch/Watch", "foreign key", watch(key=b"b/named")),
    Probe("/etcdserverpb.Watch/Watch", "wider than own", watch(**BEYOND_A)),
    Probe("/etcdserverpb.Watch/Watch", "all, with what was before",
          watch(range_end=b"\0", prev_kv=True)),
    Probe("/etcdserverpb.Watch/Watch", "own, then all", [watch(**PREFIX_A), watch(**ALL_KEYS)]),
    Probe(LEASE + "LeaseGrant", "", {"TTL": 600}),
    Probe(LEASE + "LeaseRevoke", "of own keys", {"ID": 7001}, WRITER),
    Probe(LEASE + "LeaseRevoke", "of foreign keys", {"ID": 7002}),
    Probe(LEASE + "LeaseTimeToLive", "", {"ID": 7002}, USERS),
    Probe(LEASE + "LeaseTimeToLive", "with own keys", {"ID": 7001, "keys": True}, READER),
    Probe(LEASE + "LeaseTimeToLive", "with foreign keys", {"ID": 7002, "keys": True}),
    Probe(LEASE + "LeaseLeases", ""),
    Probe(LEASE + "LeaseKeepAlive", "of own keys", {"ID": 7001}, WRITER),
    Probe(LEASE + "LeaseKeepAlive", "of foreign keys", {"ID": 7002}),
    Probe(CLUSTER + "MemberList", ""),
    Probe(CLUSTER + "MemberAdd", "",
          {"peerURLs": ["http://" + NOBODYS_ADDRESS], "isLearner": True}, undo=None),
    Probe(CLUSTER + "MemberUpdate", "",
          lambda guarded: {**member(guarded), "peerURLs": ["http://" + NOBODYS_ADDRESS]},
          undo=None),
    Probe(CLUSTER + "MemberPromote", "", member),
    Probe(CLUSTER + "MemberRemove", "itself", member),
    Probe(CLUSTER + "MemberRemove", "no such", {"ID": 99}),
    Probe(MAINTENANCE + "Status", ""),
    Probe(MAINTENANCE + "Alarm", "list", {}, USERS),
    Probe(MAINTENANCE + "Alarm", "raise",
          {"action": rpc_pb2.AlarmRequest.ACTIVATE, "alarm": rpc_pb2.NOSPACE},
          undo=undo(MAINTENANCE + "Alarm", action=rpc_pb2.AlarmRequest.DEACTIVATE,
                    alarm=rpc_pb2.NOSPACE)),
    Probe(MAINTENANCE + "Defragment", ""),
    Probe(MAINTENANCE + "Hash", ""),
    Probe(MAINTENANCE + "HashKV", ""),
    Probe(MAINTENANCE + "Snapshot", ""),
    Probe(MAINTENANCE + "MoveLeader", "no such", {"targetID": 99}),
    Probe(MAINTENANCE + "Downgrade", "",
          {"action": rpc_pb2.DowngradeRequest.VALIDATE, "version": "3.5.0"}),
    Probe(AUTH + "AuthStatus", ""),
    Probe(AUTH + "Authenticate", "", {"name": "plain", "password": PASSWORD}),
    Probe(AUTH + "UserAdd", "", {"name": "fresh", "password": "x"},
          undo=undo(AUTH + "UserDelete", name="fresh")),
    Probe(AUTH + "UserGet", "himself", {"name": "plain"}, {"plain"}),
    Probe(AUTH + "UserGet", "root", {"name": "root"}),
    Probe(AUTH + "UserList", ""),
    Probe(AUTH + "UserChangePassword", "of root", {"name": "root", "password": "x"}, undo=None),
    Probe(AUTH + "UserChangePassword", "of another", {"name": "spare", "password": "x"}),
    Probe(AUTH + "UserGrantRole", "", {"user": "spare", "role": "root"},
          undo=undo(AUTH + "UserRevokeRole", name="spare", role="root")),
    Probe(AUTH + "UserRevokeRole", "", {"name": "spare", "role": "reads-a"},
          undo=undo(AUTH + "UserGrantRole", user="spare", role="reads-a")),
    Probe(AUTH + "UserDelete", "", {"name": "spare"}, undo=add_spare_user),
    Probe(AUTH + "RoleAdd", "", {"name": "fresh"}, undo=undo(AUTH + "RoleDelete", role="fresh")),
    Probe(AUTH + "RoleGet", "reads-a", {"role": "reads-a"}, READER),
    Probe(AUTH + "RoleGet", "writes-a", {"role": "writes-a"}, WRITER),
    Probe(AUTH + "RoleList", ""),
    Probe(AUTH + "RoleGrantPermission", "",
          {"name": "spare", "perm": {"permType": READ_WRITE, "key": b"b/", "range_end": b"b0"}}),
    Probe(AUTH + "RoleRevokePermission", "", {"role": "spare", "key": b"a/", "range_end": b"a0"},
          undo=undo(AUTH + "RoleGrantPermission", name="spare",
                    perm={"permType": READ, **PREFIX_A})),
    Probe(AUTH + "RoleDelete", "", {"role": "spare"},
          undo=lambda guarded: guarded.add_role("spare", READ)),
    Probe(AUTH + "AuthEnable", "", undo=disable_users),
    Probe(AUTH + "AuthDisable", "", undo=None),
    Probe(LOCK + "Lock", "below own", {"name": b"a/lock", "lease": 7001}),
    Probe(LOCK + "Lock", "below foreign", {"name": b"b/lock", "lease": 7002}),
    Probe(LOCK + "Unlock", "own key", {"key": b"a/named"}, WRITER),
    Probe(LOCK + "Unlock", "foreign key", {"key": b"b/named"}),
    Probe(ELECTION + "Campaign", "below own", {"name": b"a/vote", "lease": 7001, "value": b"x"}),
    Probe(ELECTION + "Campaign", "below foreign",
          {"name": b"b/vote", "lease": 7002, "value": b"x"}),
    Probe(ELECTION + "Proclaim", "own key", leader_key(b"a/named")),
    Probe(ELECTION + "Proclaim", "a foreign key, below an own name", leader_key(b"b/named")),
    Probe(ELECTION + "Resign", "a foreign key, below an own name", leader_key(b"b/named")),
    Probe(ELECTION + "Leader", "below own", {"name": b"a/queue"}, READER),
    Probe(ELECTION + "Leader", "below foreign", {"name": b"b/queue"}),
    Probe(ELECTION + "Observe", "below own", {"name": b"a/queue"}, READER),
    Probe(ELECTION + "Observe", "below foreign", {"name": b"b/queue"}),
    # Last, because other probes read old revisions.
    Probe(KV + "Compact", "", {"revision": 2}),
]


def session(guarded):
    """Opens a session as root."""
    return guarded.must(OWN_KV + "OpenSession").session


PUT_OWN = {"put": {"key": b"a/new", "value": b"x"}}
STALE = {"consistency": {"stale": {}}}
RECENT = {"accept_recent": True}
OWN = [
    Probe("/firn.v1.EtcdService/Import", "", {"command": b"x"}),
    Probe(OWN_DATABASE + "Read", "nothing", {}, USERS),
    Probe(OWN_DATABASE + "Read", "own prefix", {"queries": [SPAN_A]}, READER),
    Probe(OWN_DATABASE + "Read", "own and all, stale", {"queries": [SPAN_A, SPAN_ALL], **STALE}),
    Probe(OWN_DATABASE + "Read", "changes of own", {"changes": SPAN_A | RECENT}, READER),
    Probe(OWN_DATABASE + "Read", "own, and changes of all",
          {"queries": [SPAN_A], "changes": SPAN_ALL | RECENT}),
    Probe(OWN_DATABASE + "Read", "changes of all keyspaces",
          {"changes": {"all_keyspaces": True} | RECENT}),
    Probe(OWN_DATABASE + "Commit", "own key", commit_of(b"a/new"), WRITER),
    Probe(OWN_DATABASE + "Commit", "own and foreign", commit_of(b"a/new", b"b/named")),
    Probe(OWN_DATABASE + "Commit", "check of own", check_of(SPAN_A), READER),
    Probe(OWN_DATABASE + "Commit", "check of all", check_of(SPAN_ALL)),
    # tests/database/exchange_test.py has the permissions of its operations.
    Probe(OWN_DATABASE + "Exchange", "nothing, stale", {}, USERS),
    Probe(OWN_DATABASE + "Changes", "own prefix", changes_of(SPAN_A), READER),
    Probe(OWN_DATABASE + "Changes", "all keyspaces", changes_of({"all_keyspaces": True})),
    Probe(OWN_DATABASE + "Follow", "own prefix", changes_of(SPAN_A), READER),
    Probe(OWN_DATABASE + "Follow", "all keyspaces", changes_of({"all_keyspaces": True})),
    Probe(OWN_DATABASE + "Keyspace", "list", {"list": {}}, USERS),
    Probe(OWN_DATABASE + "Keyspace", "open", {"open": {"name": b"a/", "create_if_missing": True}}),
    Probe(OWN_DATABASE + "Keyspace", "drop", {"drop": {"name": b"a/", "number": 1}}),
    Probe(OWN_DATABASE + "Keyspace", "configure", {"configure": {"keep_changes_for_ms": 1}}),
    Probe(OWN_KV + "Get", "own key", {"key": b"a/named"}, READER),
    Probe(OWN_KV + "Get", "foreign key", {"key": b"b/named"}),
    Probe(OWN_KV + "Get", "foreign key, stale", {"key": b"b/named", **STALE}),
    Probe(OWN_KV + "MultiGet", "own keys", {"keys": [b"a/named", b"a/absent"]}, READER),
    Probe(OWN_KV + "MultiGet", "own and foreign", {"keys": [b"a/named", b"b/named"]}),
    Probe(OWN_KV + "MultiGet", "foreign key, stale", {"keys": [b"b/named"], **STALE}),
    Probe(OWN_KV + "Put", "own key", {"key": b"a/new", "value": b"x"}, WRITER),
    Probe(OWN_KV + "Put", "foreign key", {"key": b"b/named", "value": b"x"}),
    Probe(OWN_KV + "Delete", "own key", {"key": b"a/named"}, WRITER),
    Probe(OWN_KV + "Delete", "foreign key", {"key": b"b/named"}),
    Probe(OWN_KV + "DeleteRange", "own prefix", {"start": b"a/", "end": b"a0"}, WRITER),
    Probe(OWN_KV + "DeleteRange", "wider than own", {"start": b"a/", "end": b"c"}),
    Probe(OWN_KV + "DeleteRange", "from the first key", {"end": b"a0"}),
    Probe(OWN_KV + "DeleteRange", "through the last key", {"start": b"a/", "end": b"\xff" * 5}),
    Probe(OWN_KV + "Estimate", "own prefix", {"start": b"a/", "end": b"a0"}, READER),
    Probe(OWN_KV + "Estimate", "wider than own", {"start": b"a/", "end": b"c"}),
    Probe(OWN_KV + "Estimate", "all, stale", STALE),
    Probe(OWN_KV + "Scan", "own prefix", {"start": b"a/", "end": b"a0"}, READER),
    Probe(OWN_KV + "Scan", "wider than own", {"start": b"a/", "end": b"c"}),
    Probe(OWN_KV + "Scan", "names of all", {"keys_only": True}),
    Probe(OWN_KV + "Scan", "from own on, backwards", {"start": b"a/", "reverse": True}),
    Probe(OWN_KV + "ScanStream", "own prefix", {"start": b"a/", "end": b"a0"}, READER),
    Probe(OWN_KV + "ScanStream", "all, stale", STALE),
    Probe(OWN_KV + "BatchWrite", "own key", {"operations": [PUT_OWN]}, WRITER),
    Probe(OWN_KV + "BatchWrite", "own and foreign",
          {"operations": [PUT_OWN, {"delete": {"key": b"b/named"}}]}),
    Probe(OWN_KV + "CompareAndSet", "own key, by value",
          {"key": b"a/named", "value": b"guess", "new_value": b"x"}),
    Probe(OWN_KV + "CompareAndSet", "foreign key, absent",
          {"key": b"b/named", "absent": True, "new_value": b"x"}),
    Probe(OWN_KV + "OpenSession", ""),
    Probe(OWN_KV + "CloseSession", "one of root's", lambda guarded: {"session": session(guarded)},
          is_only_for_root=True),
    Probe(OWN_KV + "CloseSession", "an unknown one", {"session": 1}),
    Probe(OWN_STORAGE + "FlushMemTable", ""),
    Probe(OWN_STORAGE + "TriggerCompaction", "", {"all": True}),
    Probe(OWN_STORAGE + "GetLevels", ""),
    Probe(OWN_STORAGE + "GetStorageStats", ""),
    Probe(OWN_STORAGE + "GetSpaceUsage", "of everything", {"depth": 3}, USERS),
    Probe(OWN_STORAGE + "GetSpaceUsage", "of a prefix", {"prefix": b"a/"}, READER),
    Probe(OWN_STORAGE + "GetSpaceUsage", "beyond a prefix", {"prefix": b"a"}),
    Probe(OWN_STORAGE + "GetLoad", ""),
    Probe(OWN_STORAGE + "Backup", ""),
    Probe(OWN_STORAGE + "Snapshots", "list"),
    Probe(OWN_STORAGE + "Snapshots", "end all", {"age_min_ms": 0, "end": True}),
    Probe(OWN_CLUSTER + "GetStatus", ""),
    Probe(OWN_CLUSTER + "AddMember", "a stranger's", {
        "peer_address": NOBODYS_ADDRESS, "client_address": NOBODYS_ADDRESS,
        "directory_id": "0123456789abcdef"}),
    Probe(OWN_CLUSTER + "PromoteMember", "no such", {"node_id": 99}),
    Probe(OWN_CLUSTER + "RemoveMember", "itself", {"node_id": 1}),
    Probe(OWN_CLUSTER + "RemoveMember", "no such", {"node_id": 99}),
    Probe(OWN_CLUSTER + "TransferLeadership", ""),
]
