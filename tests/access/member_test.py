# SPDX-License-Identifier: Apache-2.0
"""Tests access control in a cluster: who may join, and what a lagging member enforces."""
import base64
import concurrent.futures
import socket

import pytest

import probes
from callers import Caller
from guarded import AUTH, KV, OWN_CLUSTER, OWN_KV, PASSWORD
from servers import NotReady
from waiting import until

MEANWHILE = b"written meanwhile"
MEANWHILE_IN_JSON = base64.b64encode(MEANWHILE)


def own_address(node):
    return node.addresses["client"]


def test_lagging_member_rejects_revoked_roles_and_old_passwords(start_members):
    guarded = start_members()
    leader = guarded.must(OWN_CLUSTER + "GetStatus").leader_address
    away = next(node for node in reversed(guarded.nodes) if own_address(node) != leader)
    callers = {user: Caller(guarded.tokens[user]) for user in ("reader", "writer")}
    asked = [(probe, user) for probe in probes.ETCDS + probes.OWN for user in callers
             if user in probe.users and len(probe.users) == 1]
    for caller in callers.values():  # Establish the connections.
        caller.call(away.address, KV + "Range", {"key": b"a/named"})
        caller.call(own_address(away), OWN_KV + "Get", {"key": b"a/named"})

    def ask(probe, user, wire):
        address = away.address if probe.method.is_etcds else own_address(away)
        return (callers[user].call if wire == "grpc" else callers[user].json)(
            address, probe.path, *probe.requests(guarded))

    away.pause()
    guarded.must(AUTH + "UserRevokeRole", name="reader", role="reads-a")
    guarded.must(AUTH + "UserRevokeRole", name="writer", role="writes-a")
    guarded.must(AUTH + "UserChangePassword", name="spare", password="another one")
    for path in (KV + "Put", OWN_KV + "Put"):
        guarded.must(path, key=b"a/named", value=MEANWHILE)
    before = guarded.state()
    with concurrent.futures.ThreadPoolExecutor(2 * len(asked) + 1) as pool:
        answers = [(probe, user, wire, pool.submit(ask, probe, user, wire))
                   for probe, user in asked for wire in probe.wires]
        login = pool.submit(Caller().call, away.address, AUTH + "Authenticate",
                            {"name": "spare", "password": PASSWORD})
        # The requests queue up while the member is paused.
        assert not concurrent.futures.wait([each[-1] for each in answers], timeout=0.5).done
        away.resume()
    faults = []
    for probe, user, wire, answer in answers:
        said = answer.result()
        what = f"{probe.path} {probe.what} ({wire}) as {user}"
        if MEANWHILE in said.said or MEANWHILE_IN_JSON in said.said:
            faults.append(f"{what} is told what was written after its role was gone")
        elif not said.is_refusal and not probe.may_be_stale:
            faults.append(f"{what}: {said}"[:200])
    assert not faults, "\n".join(faults)
    assert "authentication failed" in login.result().text
    assert guarded.state() == before


def test_unauthenticated_node_cannot_join(start_guarded, start_node):
    guarded = start_guarded()
    with pytest.raises(NotReady):
        start_node(join=guarded.own)
    assert guarded.voters() == 1


def test_node_joins_with_a_root_token(start_guarded, start_node, tmp_path):
    guarded = start_guarded()
    (tmp_path / "token").write_text(guarded.tokens["root"] + "\n")
    start_node(join=guarded.own, join_token_file=tmp_path / "token")
    until(lambda: guarded.voters() == 2, "two voters")


def test_node_joins_only_with_its_certificate(start_guarded, start_node, certificates):
    settings = certificates.peer_settings()
    guarded = start_guarded(**settings)
    with pytest.raises(NotReady):
        start_node(join=guarded.own)
    start_node(join=guarded.own, **settings)
    until(lambda: guarded.voters() == 2, "two voters")


def test_no_caller_can_redirect_clients_and_their_tokens(start_guarded):
    guarded = start_guarded()
    own = guarded.must(OWN_CLUSTER + "GetStatus").members[0]
    with socket.create_server(("127.0.0.1", 0)) as listening:
        invented = "127.0.0.1:{}".format(listening.getsockname()[1])
        for caller in (Caller(), Caller(guarded.tokens["plain"])):
            for directory, peer in ((own.directory_id, own.peer_address),
                                    ("0123456789abcdef", invented)):
                answer = caller.call(guarded.own, OWN_CLUSTER + "AddMember", {
                    "directory_id": directory, "peer_address": peer, "client_address": invented})
                assert answer.is_refusal, answer
        status = guarded.must(OWN_CLUSTER + "GetStatus")
        assert invented not in str(status)
        listening.setblocking(False)
        with pytest.raises(BlockingIOError):
            listening.accept()
