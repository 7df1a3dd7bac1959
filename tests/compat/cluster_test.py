# SPDX-License-Identifier: Apache-2.0
"""A killed cluster of an earlier release starts with this one. Its members replay the same log from
different entries (cluster_sample.py), and must arrive at the same state."""
import base64
import contextlib
import pathlib
import tarfile

import pytest

from cluster_sample import (MEMBERS, ROUNDS, UNCOMMITTED, Member, await_equal_states, entries, leased_key, start)
from firn.v1 import kv_pb2, kv_pb2_grpc
from namespaces import private_network

STORED = sorted(pathlib.Path(__file__).parent.glob("cluster-*.tar.xz"))
EXPECTED = {key: value for number in ROUNDS for key, value in entries(number).items()}


def etcd_rows(member):
    return member.ask_etcd("kv/range", key=b"\0", range_end=b"\0", serializable=True)["kvs"]


def own_rows(member):
    page = member.call(kv_pb2_grpc.KVServiceStub, "Scan", kv_pb2.ScanRequest())
    assert not page.next_page_token
    return {entry.key: entry.value for entry in page.entries}


@pytest.mark.parametrize("late", [None, *MEMBERS])
@pytest.mark.parametrize("stored", STORED, ids=lambda path: path.name)
def test_the_members_agree_on_every_acknowledged_write(tmp_path, stored, late):
    with tarfile.open(stored) as archive:
        archive.extractall(tmp_path)
    with private_network(), contextlib.ExitStack() as stack:
        members = [stack.enter_context(Member(tmp_path, number)) for number in MEMBERS]
        early = [member for member in members if member.number != late]
        start(early, tick="20ms")
        token = early[0].log_in("root") if "users" in stored.name else ""
        for member in members:
            member.token = token
        early[0].ask_etcd("kv/put", key=b"new", value=b"today")
        start([member for member in members if member.number == late], tick="20ms")
        await_equal_states(members)

        rows = [(own_rows(member), etcd_rows(member)) for member in members]
        assert rows == [rows[0]] * len(members)
        own, etcd = rows[0]
        # Member 2 cannot lead member 3, whose log is longer. With member 1, either may lead.
        assert (own.pop(UNCOMMITTED, None) is not None) in {1: [True], 3: [False]}.get(late, [True, False])
        assert own == EXPECTED
        assert {base64.b64decode(row["key"]): base64.b64decode(row.get("value", "")) for row in etcd} == {
            **EXPECTED, **{leased_key(number): b"" for number in ROUNDS[1:]}, b"new": b"today"}
        for member in members:
            assert sorted(int(lease["ID"]) for lease in member.ask_etcd("lease/leases")["leases"]) == [*ROUNDS[1:]]
