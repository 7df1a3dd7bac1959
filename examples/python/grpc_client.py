# SPDX-License-Identifier: Apache-2.0
"""Calls DatabaseService through generated stubs, as a client in any language would.

    python3 grpc_client.py 127.0.0.1:7101

It shows retries, fences, transactions, snapshots, holds, keyspaces and changes, by the rules in
docs/reference/protocol.md. A Python application needs none of this, because firn.open does it all.
The package firn[cluster] has the generated modules.
"""
import itertools
import secrets
import sys
import time

import grpc
from firn.v1 import database_pb2 as pb, database_pb2_grpc, kv_pb2, kv_pb2_grpc

DEFAULT = pb.KeyspaceId()
ACCOUNTS = pb.Span(keyspace=DEFAULT, prefix=b"account/")
FIRST_JOB = pb.Query(span={"keyspace": DEFAULT, "prefix": b"job/"}, limit=1)
RESEND = {"UNKNOWN", "UNAVAILABLE", "DEADLINE_EXCEEDED"}


def reason_of(error):
    return dict(error.trailing_metadata()).get("firn-reason")


def call(method, request):
    """Resends the request for up to 30 seconds."""
    deadline = time.monotonic() + 30
    while True:
        try:
            return method(request, timeout=10)
        except grpc.RpcError as error:
            may_resend = reason_of(error) == "OVERLOADED" or error.code().name in RESEND
            if not may_resend or time.monotonic() > deadline:
                raise
            time.sleep(0.05)


class Client:
    def __init__(self, channel):
        self.db = database_pb2_grpc.DatabaseServiceStub(channel)
        opened = kv_pb2_grpc.KVServiceStub(channel).OpenSession(kv_pb2.OpenSessionRequest())
        self.session = opened.session
        self.sequences = itertools.count(1)

    def commit(self, mutations, read_sets=(), hold_id=0):
        """Returns False after a conflict."""
        request_id = {"session": self.session, "sequence": next(self.sequences)}
        try:
            call(self.db.Commit, pb.CommitRequest(mutations=mutations, read_sets=read_sets,
                                                  hold_id=hold_id, request_id=request_id))
        except grpc.RpcError as error:
            if reason_of(error) == "CONFLICT":
                return False
            if (outcome := self.settle(request_id)) != "applied":
                raise RuntimeError(f"the commit's outcome is {outcome}") from error
        return True

    def settle(self, request_id):
        """Sends a fence, which stops a commit that is still on its way."""
        fence = pb.CommitRequest(read_sets=[{"point": pb.ReadPoint()}], request_id=request_id)
        try:
            call(self.db.Commit, fence)
            return "applied"
        except grpc.RpcError as error:
            if reason_of(error) in ("CONFLICT", "KEYSPACE_NOT_FOUND"):
                return "never applied"
            write_id = "{session}-{sequence}".format(**request_id)
            return f"unknown: do not repeat it before 'firn settle {write_id}'"

    def transact(self, queries, decide):
        """Commits the mutations that `decide` returns for the results of the queries."""
        for conflicts in range(10):
            request = pb.ReadRequest(queries=queries)
            if conflicts >= 2:
                # Hold each whole span, because this attempt may read other keys than the last one.
                request.hold.id = secrets.randbits(64) | 1
                request.hold.spans.extend(query.span for query in queries)
            read = call(self.db.Read, request)
            if self.commit(decide(*read.results), [read.read_set], request.hold.id):
                return
        raise TimeoutError("too many conflicts")

    def scan(self, span, snapshot):
        """Yields the entries of all pages."""
        while span is not None:
            result, = self.db.Read(pb.ReadRequest(queries=[{"span": span}], snapshot=snapshot,
                                                  allow_partial=True)).results
            yield from result.entries
            span = result.rest if result.HasField("rest") else None

    def follow(self, span, point):
        """Yields the changes after a read point, and waits for more."""
        request = pb.ChangesRequest(span=span, after_revision=point.revision,
                                    cluster_id=point.cluster_id, wait_ms=30_000)
        while True:
            page = self.db.Changes(request)
            yield from page.changes
            request.after_revision = page.revision


def add(key, delta):
    return pb.Mutation(keyspace=DEFAULT, add={"key": key, "delta": delta})


def transfer(client, source, target, amount):
    """Reads only the account that pays, because an add needs no read."""
    def decide(result):
        if int(result.entries[0].value) < amount:
            raise ValueError("insufficient funds")
        return [add(source, -amount), add(target, amount)]

    client.transact([pb.Query(span={"keyspace": DEFAULT, "key": source})], decide)


def take_job(result):
    """A queue worker, which reads a different job each time that another worker wins."""
    return [pb.Mutation(keyspace=DEFAULT, delete={"key": job.key}) for job in result.entries]


def show_snapshot(client):
    snapshot = client.db.Read(pb.ReadRequest(open_snapshot="OPEN_SNAPSHOT_ALWAYS")).snapshot
    for entry in client.scan(ACCOUNTS, snapshot):
        print(entry.key.decode(), entry.value.decode())
    client.db.Read(pb.ReadRequest(release_snapshots=[snapshot]))


def show_keyspace_with_expiry(client):
    sessions = client.db.Keyspace(pb.KeyspaceRequest(open={
        "name": b"sessions", "create_if_missing": True, "options": {"expire_after_ms": 3_600_000},
    })).keyspaces[0].id
    client.commit([
        pb.Mutation(keyspace=sessions, put={"key": b"ann", "value": b"1"}),
        pb.Mutation(keyspace=sessions, put={"key": b"bot", "value": b"2"}, never_expires=True)])
    read = client.db.Read(pb.ReadRequest(queries=[{"span": {"keyspace": sessions, "prefix": b""}}]))
    for entry in read.results[0].entries:
        print(entry.key.decode(), "expires" if entry.expires_at_ms else "stays")
    client.db.Keyspace(pb.KeyspaceRequest(drop=sessions))


def show_changes(client):
    """Copies the accounts from a snapshot, and keeps the copy current."""
    client.db.Keyspace(pb.KeyspaceRequest(configure={"keep_changes_at_least_ms": 86_400_000}))
    start = client.db.Read(pb.ReadRequest(open_snapshot="OPEN_SNAPSHOT_ALWAYS"))
    copy = {entry.key: int(entry.value) for entry in client.scan(ACCOUNTS, start.snapshot)}
    client.db.Read(pb.ReadRequest(release_snapshots=[start.snapshot]))

    transfer(client, b"account/bob", b"account/ann", 5)
    for change in client.follow(ACCOUNTS, start.point):
        assert change.mutation.HasField("add")
        copy[change.mutation.add.key] += change.mutation.add.delta
        if change.ends_commit:
            print(copy)
            break


def main(address):
    with grpc.insecure_channel(address) as channel:
        client = Client(channel)
        client.commit([add(b"account/ann", 100)])
        transfer(client, b"account/ann", b"account/bob", 30)
        show_snapshot(client)
        client.transact([FIRST_JOB], take_job)
        show_keyspace_with_expiry(client)
        show_changes(client)


if __name__ == "__main__":
    main(sys.argv[1])
