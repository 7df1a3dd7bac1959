# SPDX-License-Identifier: Apache-2.0
"""A follower refuses no call because it has yet to apply a change to users, roles or keyspaces."""
import concurrent.futures
import contextlib
from collections.abc import Callable

from callers import Caller
from guarded import AUTH, KV, OWN_CLUSTER, OWN_DATABASE, OWN_KV, OWN_STORAGE, READ_WRITE, Guarded

STALE: dict[str, object] = {"consistency": {"stale": {}}}


def test_lagging_member_catches_up_before_it_refuses(start_members: Callable[[], Guarded]) -> None:
    guarded = start_members()
    leader = guarded.must(OWN_CLUSTER + "GetStatus").leader_address
    away = next(node for node in reversed(guarded.nodes) if node.addresses["client"] != leader)
    own = away.addresses["client"]
    calls: list[tuple[str, str, dict[str, object]]] = [
        (own, OWN_KV + "Put", {"key": b"c"}), (away.address, KV + "Put", {"key": b"c"}),
        (own, OWN_KV + "Get", {"key": b"c", **STALE})]

    def grant() -> str:
        guarded.must(AUTH + "RoleGrantPermission", name="writes-a",
                     perm={"permType": READ_WRITE, "key": b"c"})
        return str(guarded.tokens["writer"])

    def add_user() -> str:
        guarded.add_user("new", "writes-a")
        return str(guarded.token_of("new"))

    def disable() -> str:
        guarded.must(AUTH + "AuthDisable")
        return ""

    def create_keyspace() -> str:
        guarded.must(OWN_DATABASE + "Keyspace", open={"name": b"new", "create_if_missing": True})
        calls.append((own, OWN_STORAGE + "GetSpaceUsage", {"keyspace": b"new"}))
        return ""

    with contextlib.closing(Caller(guarded.tokens["root"])) as caller:
        assert all(caller.call(*call).is_ok for call in calls)  # Establishes the connections.
        for change in (grant, add_user, disable, create_keyspace):
            away.pause()
            guarded.must(OWN_KV + "Put", key=b"backlog", value=bytes(900_000))
            caller.token = change()
            with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
                answers = [pool.submit(caller.call, *call) for call in calls]
                answered_early = concurrent.futures.wait(answers, timeout=0.05).done
                away.resume()
            assert not answered_early
            for said in (answer.result() for answer in answers):
                assert said.is_ok or said.is_unreachable, (change.__name__, said.text)
    assert "permission_denied" not in away.log()
