# SPDX-License-Identifier: Apache-2.0
"""How node settings affect etcd clients: authentication, TLS, retention and request limits."""
import base64
import json
import os
import ssl
import urllib.error
import urllib.request

import grpc
import pytest

from firn.v1 import kv_pb2
from program import run, try_run
from servers import Firn
from waiting import SECONDS_MAX, until
from wire import Wire

PASSWORD = {"name": "root", "password": "secret"}


def post(address, path, fields, **options):
    scheme = "https" if "context" in options else "http"
    request = urllib.request.Request(f"{scheme}://{address}{path}", json.dumps(fields).encode())
    with urllib.request.urlopen(request, timeout=SECONDS_MAX, **options) as answer:
        return json.load(answer)


def add_root(server):
    post(server.address, "/v3/auth/user/add", PASSWORD)
    post(server.address, "/v3/auth/role/add", {"name": "root"})
    post(server.address, "/v3/auth/user/grant", {"user": "root", "role": "root"})


def log_in(server, **fields):
    return post(server.address, "/v3/auth/authenticate", {**PASSWORD, **fields})["token"]


def is_roots(server, token):
    """Whether the server accepts the token as root's."""
    request = urllib.request.Request(f"http://{server.address}/v3/auth/user/list", b"{}",
                                     {"Authorization": token})
    try:
        with urllib.request.urlopen(request, timeout=SECONDS_MAX) as answer:
            return bool(json.load(answer)["users"])
    except urllib.error.HTTPError:
        return False


def test_backup_omits_the_signing_key_and_restore_invalidates_tokens(tmp_path):
    with Firn() as server:
        add_root(server)
        post(server.address, "/v3/auth/enable", {})
        token = log_in(server)
        assert is_roots(server, token)
        own = json.loads((server.directory / "ready").read_text())["client"]
        run("backup", tmp_path / "backup", "--endpoints", own, "--token", token)
        key = (server.directory / "data/NODE-KEY").read_bytes()
        assert b"PRIVATE KEY" in key and key not in (tmp_path / "backup").read_bytes()
        run("restore", tmp_path / "backup", "--data", tmp_path / "data")
        with Firn(data=tmp_path / "data") as restored:
            assert not is_roots(restored, token)
            fresh = log_in(restored)
            assert is_roots(restored, fresh) and not is_roots(server, fresh)
            assert not is_roots(restored, token)


def test_log_records_logins_and_auth_changes_but_no_secrets():
    with Firn() as server:
        add_root(server)
        post(server.address, "/v3/auth/enable", {})
        token = log_in(server)
        for password in ("guess-1", "guess-2"):
            with pytest.raises(urllib.error.HTTPError):
                log_in(server, password=password)
        server.stop()
        log = server.log()
        lines = log.splitlines()
        assert sum("login failed user=root" in line for line in lines) == 2
        assert any(" login user=root" in line for line in lines)
        assert any("users changed" in line and "UserGrantRole" in line and "root: root" in line
                   for line in lines)
        assert not any(secret in log for secret in (PASSWORD["password"], "guess-", token))


def test_auth_also_protects_the_native_api():
    with Firn() as server:
        add_root(server)
        own = json.loads((server.directory / "ready").read_text())["client"]
        with grpc.insecure_channel(own) as channel:
            put = channel.unary_unary(
                "/firn.v1.KVService/Put", kv_pb2.PutRequest.SerializeToString,
                kv_pb2.PutResponse.FromString)
            request = kv_pb2.PutRequest(key=b"a", value=b"1")
            assert put(request, timeout=SECONDS_MAX).revision > 0

            post(server.address, "/v3/auth/enable", {})
            with pytest.raises(grpc.RpcError) as refused:
                put(request, timeout=SECONDS_MAX)
            assert refused.value.code() in (grpc.StatusCode.UNAUTHENTICATED,
                                            grpc.StatusCode.PERMISSION_DENIED)
            token = log_in(server)
            assert put(request, metadata=[("token", token)], timeout=SECONDS_MAX).revision > 0

        for words in (["flush"], ["transfer"], ["remove-member", "1"]):
            refused = try_run(*words, "--endpoints", own)
            assert refused.returncode != 0 and "users are enabled" in refused.stderr, refused
        get = ["get", "a", "--endpoints", own]
        refused = try_run(*get)
        assert refused.returncode != 0 and "firn etcd token" in refused.stderr
        token = run("etcd", "token", "--user", "root:secret", "--endpoint",
                    server.address).stdout.strip()
        assert try_run(*get, "--token", token).stdout == "1"
        assert try_run(*get, FIRN_CLIENT_TOKEN=token).stdout == "1"


def test_json_gateway_supports_tls(tmp_path):
    run("cert", "dev", "--directory", tmp_path, "--nodes", "1")
    context = ssl.create_default_context(cafile=tmp_path / "ca.pem")
    with Firn(tls_certificate=tmp_path / "node-1.pem", tls_key=tmp_path / "node-1.key",
              tls_ca=tmp_path / "ca.pem") as server:
        address = f"localhost:{server.address.rsplit(':', 1)[1]}"
        post(address, "/v3/kv/put", {"key": "YQ==", "value": "MQ=="}, context=context)
        found = post(address, "/v3/kv/range", {"key": "YQ=="}, context=context)
        assert found["kvs"][0]["value"] == "MQ=="


def test_auto_compaction_honors_retention():
    with Firn(etcd_retention="20") as server, Wire(server.address) as wire:
        def put_and_find_compaction():
            answer = wire.call("KV/Put", {"key": b"a", "value": os.urandom(8)})
            try:
                wire.call("KV/Range", {"key": b"a", "revision": 2})
            except grpc.RpcError as error:
                assert "compacted" in error.details()
                return int(answer["header"]["revision"])
            return None

        last = until(put_and_find_compaction, "the leader's periodic compaction", interval=0)
        assert wire.call("KV/Range", {"key": b"a", "revision": last - 10})["kvs"]


def test_json_requests_have_the_same_size_limit_as_grpc():
    value = base64.b64encode(os.urandom(12 << 20)).decode()
    with Firn(etcd_request_max="13MiB") as server:
        post(server.address, "/v3/kv/put", {"key": "YQ==", "value": value})
        assert post(server.address, "/v3/kv/range", {"key": "YQ=="})["kvs"][0]["value"] == value
    with Firn() as server:
        with pytest.raises(urllib.error.HTTPError) as refused:
            post(server.address, "/v3/kv/put", {"key": "YQ==", "value": value[:6 << 20]})
        assert "request is too large" in refused.value.read().decode()


def test_streams_deliver_back_to_back_responses():
    """Historical events immediately follow the creation response."""
    with Firn() as server, Wire(server.address) as wire:
        wire.call("KV/Put", {"key": b"a", "value": b"1"})
        create = {"create_request": {"key": b"a", "start_revision": 1}}
        for _ in range(300):
            answers = wire.stream("Watch/Watch", iter([create]), timeout=SECONDS_MAX)
            assert next(answers)["created"]
            assert len(next(answers)["events"]) == 1
            answers.close()
