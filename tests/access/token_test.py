# SPDX-License-Identifier: Apache-2.0
"""JWTs, checked against PyJWT, and token expiry."""
import contextlib
import pathlib
import queue
import time
from collections.abc import Callable, Iterator
from typing import Any

import grpc
import jwt
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from callers import BIDI_STREAMS, Caller
from faulty_machine import FaultyMachine, build_library
from guarded import AUTH, KV, LEASE, MAINTENANCE, OWN_CLUSTER, OWN_DATABASE, OWN_KV, Failed, Guarded
from methods import METHODS
from program import run
from servers import ANY_PORT, FirnAsEtcd, NotReady
from waiting import SECONDS_MAX, until
from wire import fill

INVALID = "etcdserver: invalid auth token"
CURVES = {"ES256": ec.SECP256R1(), "ES384": ec.SECP384R1(), "ES512": ec.SECP521R1()}
HOUR = 3600
WATCH = "/etcdserverpb.Watch/Watch"


@pytest.fixture(name="machine")
def _machine(tmp_path: pathlib.Path) -> FaultyMachine:
    return FaultyMachine(build_library(tmp_path), tmp_path / "faults")


def write_keys(folder: pathlib.Path, method: str) -> tuple[bytes, bytes]:
    """Writes the files `private` and `public`, and returns their contents."""
    private = public = b"a shared secret!" * 4
    if not method.startswith("HS"):
        key = (ec.generate_private_key(CURVES[method]) if method in CURVES
               else ed25519.Ed25519PrivateKey.generate() if method == "EdDSA"
               else rsa.generate_private_key(65537, 2048))
        private = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
                                    serialization.NoEncryption())
        public = key.public_key().public_bytes(serialization.Encoding.PEM,
                                               serialization.PublicFormat.SubjectPublicKeyInfo)
    folder.mkdir(exist_ok=True)
    (folder / "private").write_bytes(private)
    (folder / "public").write_bytes(public)
    return private, public


def read_error(guarded: Guarded, token: str, key: bytes = b"a/named") -> str:
    return Caller(token).call(guarded.etcd, KV + "Range", {"key": key}).text


@pytest.mark.parametrize("method", ["RS256", "PS384", "ES256", "ES512", "EdDSA", "HS512"])
def test_tokens_interoperate(method: str, start_guarded: Any, tmp_path: pathlib.Path) -> None:
    private, public = write_keys(tmp_path, method)
    guarded = start_guarded(
        etcd_auth_token=f"jwt,sign-method={method},priv-key={tmp_path}/private,ttl=1h0m0s")
    claims = jwt.decode(guarded.token_of("reader"), public, [method], {"require": ["exp"]})
    assert claims["username"] == "reader"
    token = jwt.encode({"username": "reader", "revision": claims["revision"]}, private, method)
    assert read_error(guarded, token) == read_error(guarded, "Bearer " + token) == ""
    assert Caller(token).call(guarded.own, OWN_KV + "Get", {"key": b"a/named"}).is_ok
    assert "permission denied" in read_error(guarded, token, b"b/named")
    other_signature = guarded.tokens["root"].rsplit(".", 1)[1]
    for signature in ("", "AAAA", "!", other_signature):
        assert read_error(guarded, token.rsplit(".", 1)[0] + "." + signature) == INVALID
    assert read_error(guarded, guarded.tokens["former"]) == INVALID  # Its password has changed.


def test_a_public_key_only_verifies(start_guarded: Any, tmp_path: pathlib.Path) -> None:
    private, _ = write_keys(tmp_path, "RS256")
    guarded = start_guarded(has_users=False,
                            etcd_auth_token=f"jwt,sign-method=RS256,pub-key={tmp_path}/public")
    claims = {"username": "root", "revision": guarded.must(AUTH + "AuthStatus").authRevision}
    guarded.must(AUTH + "AuthEnable")
    with pytest.raises(Failed, match="verify-only"):
        guarded.token_of("root")

    def sign(**changes: Any) -> str:
        return jwt.encode(claims | changes, private, "RS256")

    assert read_error(guarded, sign(exp=1e300)) == ""
    for token in (sign(exp=1), sign(exp="never"), sign(nbf=time.time() + 1e6), sign(username=7),
                  sign(username="nobody"), sign(revision=None), "..", "root",
                  jwt.encode(claims, None, "none"), jwt.encode(claims, private, "PS256"),
                  jwt.encode(claims, private, "RS256", {"crit": ["x"]}),
                  jwt.api_jws.encode(b"[", private, "RS256")):
        assert read_error(guarded, token) == INVALID, token
    guarded.root.token = sign()
    guarded.must(AUTH + "RoleAdd", name="new")
    assert read_error(guarded, sign()) == "etcdserver: revision of auth store is old"
    revision = Caller().call(guarded.etcd, AUTH + "AuthStatus").messages[0].authRevision
    assert read_error(guarded, sign(revision=revision)) == ""


@contextlib.contextmanager
def stream(guarded: Guarded, token: str, path: str, **first: Any) -> Iterator[tuple[Any, Callable[..., None]]]:
    """Yields the responses, and a function that sends another request."""
    method, caller = METHODS[path], Caller()
    requests: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def send(**fields: Any) -> None:
        requests.put(fill(method.request(), fields).SerializeToString())

    send(**first)
    if path not in BIDI_STREAMS:
        requests.put(None)
    channel = caller.channel(guarded.etcd if method.is_etcds else guarded.own)
    try:
        yield channel.stream_stream(path, None, method.response.FromString)(
            iter(requests.get, None), timeout=SECONDS_MAX, metadata=[("token", token)]), send
    finally:
        requests.put(None)
        caller.close()


def failure_of(responses: Any) -> str:
    with pytest.raises(grpc.RpcError) as failure:
        next(responses)
    return str(failure.value.code().name)


def jwt_setting(folder: pathlib.Path) -> str:
    write_keys(folder, "EdDSA")
    return f"jwt,sign-method=EdDSA,priv-key={folder}/private,ttl=10m"


def test_a_watch_outlives_an_idle_token_but_not_its_password(start_guarded: Any, machine: FaultyMachine) -> None:
    guarded = start_guarded(machine=machine, etcd_token_ttl="10m")
    reader = Caller(guarded.token_of("reader"))
    with reader.watch(guarded.etcd, key=b"a/named") as watch:
        assert not next(watch).canceled
        machine.shift_clock(HOUR)
        assert read_error(guarded, reader.token) == INVALID
        guarded.root.token = guarded.token_of("root")
        guarded.must(AUTH + "RoleAdd", name="unrelated")
        guarded.must(KV + "Put", key=b"a/named")
        assert next(watch).events
        guarded.must(AUTH + "UserChangePassword", name="reader", password="new")
        guarded.must(KV + "Put", key=b"a/named")
        assert next(watch).canceled


@pytest.mark.parametrize("as_etcd", [False, True])
def test_a_stream_ends_with_its_jwt(as_etcd: bool, start_guarded: Any, start_server: Any,
                                    machine: FaultyMachine, tmp_path: pathlib.Path) -> None:
    """With etcd's flags, running watches and observers go on, as in etcd."""
    class AsEtcd(FirnAsEtcd):
        wrapper = machine.wrapper

    setting = jwt_setting(tmp_path)
    guarded = (Guarded([start_server(lambda: AsEtcd(f"--auth-token={setting}"))]) if as_etcd
               else start_guarded(machine=machine, etcd_auth_token=setting))
    token = guarded.root.token
    changes = {"all_keyspaces": True, "accept_recent": True, "wait_ms": 30_000,
               "after_revision": guarded.must(OWN_KV + "Put", key=b"k").revision}
    with (stream(guarded, token, WATCH, create_request={"key": b"a/queue/1a"}) as (running, _),
          stream(guarded, token, WATCH, create_request={"key": b"quiet"}) as (quiet, watch),
          stream(guarded, token, "/v3electionpb.Election/Observe", name=b"a/queue") as (leaders, _),
          stream(guarded, token, LEASE + "LeaseKeepAlive", ID=7001) as (renewals, renew),
          stream(guarded, token, OWN_DATABASE + "Follow", **changes) as (followed, _),
          stream(guarded, token, OWN_DATABASE + "Changes", **changes) as (polled, _)):
        for responses in running, quiet, leaders, renewals, followed:
            next(responses)
        machine.shift_clock(HOUR)
        guarded.root.token = guarded.token_of("root")
        guarded.must(KV + "Put", key=b"a/queue/1a")
        guarded.must(OWN_KV + "Put", key=b"k")
        watch(create_request={"key": b"another"})
        renew(ID=7001)
        assert failure_of(quiet) == "UNAVAILABLE"
        assert [failure_of(each) for each in (renewals, followed, polled)] == ["UNAUTHENTICATED"] * 3
        if as_etcd:
            assert next(running).events and next(leaders).kv.version == 2
        else:
            assert (failure_of(running), failure_of(leaders)) == ("UNAVAILABLE", "UNAUTHENTICATED")


def test_a_watch_from_before_authentication_ends_with_its_jwt(
        start_guarded: Any, machine: FaultyMachine, tmp_path: pathlib.Path) -> None:
    guarded = start_guarded(has_users=False, machine=machine, etcd_auth_token=jwt_setting(tmp_path))
    token = jwt.encode({"username": "reader", "revision": 1_000, "exp": time.time() + HOUR},
                       (tmp_path / "private").read_bytes(), "EdDSA")
    with stream(guarded, token, WATCH, create_request={"key": b"a/named"}) as (watch, _):
        next(watch)
        guarded.enable_users()
        guarded.must(KV + "Put", key=b"a/named")
        assert next(watch).events
        machine.shift_clock(2 * HOUR)
        guarded.root.token = guarded.token_of("root")
        guarded.must(KV + "Put", key=b"a/named")
        assert failure_of(watch) == "UNAVAILABLE"


def test_a_snapshot_ends_with_the_role_of_its_user(start_guarded: Any) -> None:
    guarded = start_guarded()
    guarded.add_user("admin", "root")
    for number in range(40):  # More than the buffers on its way hold.
        guarded.must(KV + "Put", key=b"large/%d" % number, value=bytes(1 << 20))
    with stream(guarded, guarded.token_of("admin"), MAINTENANCE + "Snapshot") as (parts, _):
        next(parts)
        guarded.must(AUTH + "UserRevokeRole", name="admin", role="root")
        with pytest.raises(grpc.RpcError, match="permission denied"):
            list(parts)


def restart(guarded: Guarded, node: Any, **flags: str) -> None:
    node.stop()
    node.serve({"etcd_listen": ANY_PORT, "tick": "50ms", **flags})
    node.await_ready()
    guarded.ask(node)
    node.await_answer()


def use_and_await_note(guarded: Guarded, token: str) -> None:
    """Nothing else writes meanwhile, so the log's next entry is the note of this use."""
    def applied() -> int:
        return int(Caller().call(guarded.own, OWN_CLUSTER + "GetStatus").messages[0].applied_index)

    before = applied()
    assert read_error(guarded, token) == ""
    until(lambda: applied() > before, "a note of the use")


def test_a_token_expires_after_its_last_use(start_guarded: Any, machine: FaultyMachine) -> None:
    guarded = start_guarded(machine=machine)
    for _ in range(3):
        machine.shift_clock(11 * HOUR)
        guarded.must(AUTH + "UserChangePassword", name="spare", password="it clears the caches")
    assert read_error(guarded, guarded.tokens["reader"]) == INVALID
    machine.shift_clock(13 * HOUR)
    assert read_error(guarded, guarded.tokens["root"]) == INVALID
    assert "5m" in next(line for line in run("etcd", "serve", "--dry-run").stdout.splitlines()
                        if line.startswith("etcd-token-ttl"))


def test_a_use_counts_on_every_member_and_after_a_restart(start_node: Any, machine: FaultyMachine) -> None:
    first = start_node(machine, tick="50ms")
    others = [start_node(machine, tick="50ms", join=first.addresses["client"]) for _ in range(2)]
    guarded = Guarded([first, *others], has_users=False)
    until(lambda: guarded.voters() == 3, "three voters")
    guarded.enable_users()
    used, idle = guarded.tokens["reader"], guarded.tokens["spare"]
    for node in 2 * guarded.nodes:
        guarded.ask(node)
        machine.shift_clock(11 * HOUR)
        use_and_await_note(guarded, used)
    for node in guarded.nodes:
        restart(guarded, node)
        assert (read_error(guarded, used), read_error(guarded, idle)) == ("", INVALID)
    machine.shift_clock(13 * HOUR)
    for node in guarded.nodes:
        guarded.ask(node)
        assert read_error(guarded, used) == INVALID


def test_an_idle_token_adds_a_member_only_for_whom_the_peer_port_admits(
        start_guarded: Any, start_node: Any, machine: FaultyMachine, tmp_path: pathlib.Path) -> None:
    guarded = start_guarded(machine=machine)
    (tmp_path / "token").write_text(idle := guarded.tokens["root"])
    machine.shift_clock(2000 * HOUR)
    with pytest.raises(grpc.RpcError) as refusal:
        guarded.root.channel(guarded.own).unary_unary(OWN_CLUSTER + "AddMember")(
            b"", metadata=[("token", idle), ("x-forwarded-for", "192.0.2.1")])
    assert refusal.value.code() == grpc.StatusCode.UNAUTHENTICATED
    start_node(machine, join=guarded.own, join_token_file=tmp_path / "token")
    assert read_error(guarded, idle) == INVALID
    guarded.root.token = guarded.token_of("root")
    until(lambda: guarded.voters() == 2, "two voters")


def test_with_a_peer_ca_a_late_join_needs_the_certificate(
        start_guarded: Any, start_node: Any, certificates: Any, machine: FaultyMachine,
        tmp_path: pathlib.Path) -> None:
    guarded = start_guarded(machine=machine, **certificates.peer_settings())
    (tmp_path / "token").write_text(guarded.tokens["root"])
    machine.shift_clock(2000 * HOUR)
    join = {"join": guarded.own, "join_token_file": tmp_path / "token"}
    with pytest.raises(NotReady, match="token"):
        start_node(machine, **join)
    start_node(machine, **join, **certificates.peer_settings())


def test_a_chosen_lifetime_refuses_tokens_that_have_none(start_guarded: Any) -> None:
    guarded = start_guarded(etcd_token_ttl="0s")
    endless = guarded.tokens["root"]
    restart(guarded, guarded.nodes[0], etcd_token_ttl="1h")
    assert read_error(guarded, endless) == INVALID
    assert read_error(guarded, guarded.token_of("root")) == ""


def test_a_token_without_a_deadline_expires_too_but_still_adds_a_member(
        start_guarded: Any, start_node: Any, machine: FaultyMachine, tmp_path: pathlib.Path) -> None:
    guarded = start_guarded(machine=machine, etcd_token_ttl="0s")
    used, idle = guarded.tokens["reader"], guarded.tokens["root"]
    restart(guarded, guarded.nodes[0])
    for _ in range(2):
        machine.shift_clock(11 * HOUR)
        assert read_error(guarded, used) == ""
    assert read_error(guarded, idle) == INVALID
    machine.shift_clock(2000 * HOUR)
    assert read_error(guarded, used) == INVALID
    (tmp_path / "token").write_text(idle)
    start_node(machine, join=guarded.own, join_token_file=tmp_path / "token")


@pytest.mark.parametrize("options, error", [
    ("sign-method=none", "unknown sign-method"),
    ("sign-method=ES256", "no key"),
    ("sign-method=ES256,", "invalid option"),
    ("sign-method=ES256,ttl=5", "not a positive duration"),
    ("sign-method=ES256,priv-key={0}/missing", "cannot read a key"),
    ("sign-method=ES384,priv-key={0}/private", "holds no unencrypted private key"),
    ("sign-method=HS256,pub-key={0}/public", "holds no public key"),
    ("sign-method=ES256,priv-key={0}/private,pub-key={0}/other/public", "does not match")])
def test_a_bad_setting_stops_startup(options: str, error: str, start_node: Any,
                                     tmp_path: pathlib.Path) -> None:
    write_keys(tmp_path, "ES256")
    write_keys(tmp_path / "other", "ES256")
    with pytest.raises(NotReady, match=error):
        start_node(etcd_auth_token="jwt," + options.format(tmp_path))
