# SPDX-License-Identifier: Apache-2.0
"""Tests access control for state that outlives a call: sessions, watches and tokens."""
from callers import Caller
from guarded import ALL_KEYS, AUTH, KV, OWN_CLUSTER, OWN_KV, READ
from program import run


def put(key, value, session, sequence):
    return {"key": key, "value": value, "request_id": {"session": session, "sequence": sequence}}


def test_only_its_owner_can_use_or_close_a_session(start_guarded):
    guarded = start_guarded()
    writer, plain = (Caller(guarded.tokens[user]) for user in ("writer", "plain"))
    session = guarded.must(OWN_KV + "OpenSession").session
    assert not writer.call(guarded.own, OWN_KV + "Put", put(b"a/new", b"x", session, 1)).is_ok
    guarded.must(OWN_KV + "Put", **put(b"b/new", b"root's", session, 1))
    assert guarded.own_keys()[b"b/new"] == b"root's"
    plain.call(guarded.own, OWN_KV + "CloseSession", {"session": session})
    guarded.must(OWN_KV + "Put", **put(b"b/new", b"later", session, 2))


def test_another_user_gets_no_verdict_while_a_write_can_be_applied(start_guarded):
    guarded = start_guarded()
    session = guarded.must(OWN_KV + "OpenSession").session
    cluster = guarded.must(OWN_CLUSTER + "GetStatus").cluster_id

    def settle(write_id):
        result = run("settle", write_id, "--endpoints", guarded.own, "--token",
                     guarded.tokens["writer"], exit_code=5)
        return result.stdout + result.stderr

    write_ids = f"{session}-1", f"{cluster:016x}-{session}-1-0"
    for write_id in write_ids:
        said = settle(write_id)
        assert "belongs to another user" in said and "forgotten" not in said, said
    guarded.must(OWN_KV + "Put", **put(b"b/new", b"late", session, 1))
    guarded.must(OWN_KV + "CloseSession", session=session)
    for write_id in write_ids:
        assert "forgotten" in settle(write_id)


def test_read_access_to_all_keys_allows_a_full_scan(start_guarded):
    guarded = start_guarded()
    guarded.add_role("reads-all", READ, **ALL_KEYS)
    guarded.must(AUTH + "UserGrantRole", user="plain", role="reads-all")
    plain = Caller(guarded.tokens["plain"])
    for path in (OWN_KV + "Scan", OWN_KV + "ScanStream"):
        assert plain.call(guarded.own, path, {}).is_ok, path
    assert plain.call(guarded.etcd, KV + "Range", ALL_KEYS).is_ok


def test_revoking_a_role_stops_an_open_watch(start_guarded):
    guarded = start_guarded()
    with Caller(guarded.tokens["reader"]).watch(guarded.etcd, key=b"a/named") as answers:
        assert next(answers).created
        guarded.must(KV + "Put", key=b"a/named", value=b"before")
        assert next(answers).events[0].kv.value == b"before"
        guarded.must(AUTH + "UserRevokeRole", name="reader", role="reads-a")
        guarded.must(KV + "Put", key=b"a/named", value=b"after")
        assert all(not answer.events for answer in answers)


def test_a_user_without_a_password_cannot_log_in(start_guarded):
    """Such a user authenticates by certificate."""
    guarded = start_guarded()
    guarded.must(AUTH + "UserAdd", name="certified", options={"no_password": True})
    for password in ("", "guess"):
        assert not Caller().call(guarded.etcd, AUTH + "Authenticate",
                                 {"name": "certified", "password": password}).is_ok
    guarded.must(AUTH + "UserChangePassword", name="certified", password="guess")
    assert not Caller().call(guarded.etcd, AUTH + "Authenticate",
                             {"name": "certified", "password": "guess"}).is_ok


def test_accepts_every_token_header_that_etcd_clients_send(start_guarded):
    guarded = start_guarded()
    root = guarded.tokens["root"]
    for value in (root, f"Bearer {root}"):
        answer = Caller().http(guarded.etcd, "POST", "/v3/auth/user/list", b"{}",
                               {"Authorization": value})
        assert answer.is_ok, answer
