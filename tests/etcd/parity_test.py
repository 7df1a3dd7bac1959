# SPDX-License-Identifier: Apache-2.0
"""Gives etcd and Firn the same generated flags, certificates, configuration files and damaged
files. Firn must match etcd or refuse. FIRN_PARITY_SEED is the first seed, and FIRN_PARITY_SCALE
multiplies their number. hosts.py says which etcd runs."""
import base64
import contextlib
import datetime
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any

import grpc
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import NameOID

from damage import damage_a_file
from hosts import Host, Site, etcd_folder, start_etcd, start_firn, stop
from pki import as_arguments, file_flags, issue
from program import PROGRAM, run
from servers import NotReady, Server
from waiting import SECONDS_MAX
from wire import Wire, message_of

Path = pathlib.Path
FIRST_SEED = int(os.environ.get("FIRN_PARITY_SEED", "0"))
SCALE = int(os.environ.get("FIRN_PARITY_SCALE", "1"))
FIRN = [PROGRAM, "etcd", "serve"]
USERS = ["root", "ann", "Ann", "bob", "zoë"]


def seeds(count: int) -> range:
    return range(FIRST_SEED, FIRST_SEED + count * SCALE)


def both() -> list[list[Any]]:
    return [[etcd_folder() / "etcd"], FIRN]


@pytest.fixture(name="pki", scope="module")
def _pki(tmp_path_factory: pytest.TempPathFactory) -> Path:
    pki = tmp_path_factory.mktemp("pki")
    issue(pki, "server", "IP:127.0.0.1,DNS:localhost")
    issue(pki, "other", "DNS:other")
    return pki


@contextlib.contextmanager
def started(*words: object) -> Iterator[Server]:
    """Runs a member in a directory of its own. It has exited if it refuses to start."""
    with Server() as server:
        server.wrapper = ("env", "-C", server.directory)
        server.launch(words)
        with contextlib.suppress(NotReady):
            server.await_log("ready to serve client requests")
        print(server.log()[-1000:])
        yield server


def member_flags(clients: str, peer: str) -> dict[str, str]:
    return {"listen-client-urls": clients, "advertise-client-urls": clients,
            "listen-peer-urls": peer, "initial-advertise-peer-urls": peer,
            "initial-cluster": f"default={peer}", "heartbeat-interval": "10", "election-timeout": "50"}


def connect(address: str, pki: Path, caller: str) -> grpc.Channel:
    """The caller is `plaintext`, `anonymous`, or the name of a certificate."""
    options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
    if caller == "plaintext":
        return grpc.insecure_channel(address, options)
    files = ["ca.pem", *([] if caller == "anonymous" else [f"{caller}.key", f"{caller}.pem"])]
    return grpc.secure_channel(
        address, grpc.ssl_channel_credentials(*((pki / file).read_bytes() for file in files)),
        [*options, ("grpc.ssl_target_name_override", "localhost")])


def succeeds(channel: grpc.Channel, method: str, request: bytes) -> bool:
    try:
        channel.unary_unary(method)(request, timeout=SECONDS_MAX)
        return True
    except grpc.RpcError as error:
        assert error.code() != grpc.StatusCode.DEADLINE_EXCEEDED, method
        return False


def listeners(server: Server) -> Iterator[tuple[str, str]]:
    """Yields each address of the process, and what decides who can connect to it."""
    for line in subprocess.check_output(["ss", "-Hlnptx"], text=True).splitlines():
        if f"pid={server.pid}," in line and " LISTEN " in line:
            address = line.split()[4]
            if line.startswith("tcp"):
                yield address, address.rsplit(":", 1)[0]
            else:
                path = server.directory / address
                folder = path.parent.relative_to(server.directory)
                yield f"unix:{path}", f"socket in {folder} with mode {path.stat().st_mode:o}"


def readers(server: Server, pki: Path, flags: dict[str, str]) -> set[tuple[str, str]]:
    """Who can read a key through either API: from where, and with which certificate."""
    found = set()
    request = message_of("RangeRequest", {"key": b"k"}).SerializeToString()  # Also a GetRequest.
    for address, place in listeners(server):
        if PROGRAM not in server.process.args and address.endswith(flags["listen-peer-urls"].split("//")[1]):
            continue  # etcd 3.4 also serves clients on its peer port, which would excuse any port.
        for caller in ("plaintext", "anonymous", "other", "server"):
            with connect(address, pki, caller) as channel:
                if any(succeeds(channel, method, request)
                       for method in ("/etcdserverpb.KV/Range", "/firn.v1.KVService/Get")):
                    is_open = caller in ("plaintext", "anonymous")
                    found |= {(place, each) for each in (("none", "other", "server") if is_open else (caller,))}
    return found


@pytest.mark.parametrize("seed", seeds(8))
def test_no_port_admits_more_than_etcds(site: Site, pki: Path, seed: int) -> None:
    rng, numbers = random.Random(seed), itertools.count(1)

    def url(*schemes: str) -> str:
        scheme = rng.choice(schemes)
        return f"{scheme}://" + (f"localhost:{next(numbers)}" if "unix" in scheme else site.new_address())

    schemes = ("unix", "unixs", "http", "https")
    clients = ",".join([url(schemes[seed % 4]), *(url(*schemes) for _ in range(rng.choice((0, 0, 1))))])
    flags = member_flags(clients, url("http", "unix")) | file_flags(pki / "server")
    if rng.random() < 0.5:
        flags["listen-metrics-urls"] = url("http", "https")
    if rng.random() < 0.4:
        del flags["trusted-ca-file"]
    elif "s://" in clients and rng.random() < 0.5:
        flags["client-cert-allowed-hostname"] = "localhost"
    found = []
    for program in both():
        with started(*program, *as_arguments(flags)) as server:
            found.append(readers(server, pki, flags))
    assert found[0] and found[1] == found[0], flags


def issue_to_a_random_subject(pki: Path, seed: int) -> str:
    """Returns the certificate's name."""
    rng = random.Random(seed)

    def attribute() -> x509.NameAttribute:
        text = rng.choice([*USERS, *USERS, "Users", "root ", "root\0ann", "ann,CN=root"])
        kinds = [_ASN1Type.UTF8String, _ASN1Type.BMPString] * 4 + [_ASN1Type.UniversalString]
        if text.isascii() and text.isalpha():
            kinds += [_ASN1Type.PrintableString, _ASN1Type.IA5String, _ASN1Type.T61String]
        field = rng.choice([NameOID.COMMON_NAME] * 3 + [NameOID.ORGANIZATION_NAME, NameOID.USER_ID])
        return x509.NameAttribute(field, text, rng.choice(kinds))

    subject = x509.Name([x509.RelativeDistinguishedName({attribute() for _ in range(rng.choice((1, 1, 2)))})
                         for _ in range(rng.randint(1, 3))])
    model = x509.load_pem_x509_certificate((pki / "other.pem").read_bytes())
    certificate = x509.CertificateBuilder(
        model.issuer, subject, model.public_key(), seed + 1, datetime.datetime(2000, 1, 1),
        datetime.datetime(2200, 1, 1)).sign(
            serialization.load_pem_private_key((pki / "ca.key").read_bytes(), None), hashes.SHA256())
    (pki / f"{seed}.pem").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    shutil.copy(pki / "other.key", pki / f"{seed}.key")
    return str(seed)


def enable_users(channel: grpc.Channel) -> None:
    """Each may read the key that is its name."""
    def change(name: str, /, **fields: object) -> None:
        request = message_of(f"Auth{name.removeprefix('Auth')}Request", fields)
        assert succeeds(channel, f"/etcdserverpb.Auth/{name}", request.SerializeToString())

    for user in USERS:
        change("UserAdd", name=user, options={"no_password": True})
        change("RoleAdd", name=user)
        change("RoleGrantPermission", name=user, perm={"key": user.encode()})
        change("UserGrantRole", user=user, role=user)
    change("AuthEnable")


def test_a_certificate_names_the_same_user(site: Site, pki: Path) -> None:
    callers = [issue_to_a_random_subject(pki, seed) for seed in seeds(80)]
    address = site.new_address()
    flags = member_flags(f"https://{address}", site.new_url()) | file_flags(pki / "server")

    def keys_of(caller: str) -> tuple[str, ...]:
        with connect(address, pki, caller) as channel:
            return tuple(user for user in USERS if succeeds(
                channel, "/etcdserverpb.KV/Range",
                message_of("RangeRequest", {"key": user.encode()}).SerializeToString()))

    found = []
    for program in both():
        with started(*program, *as_arguments(flags), "--client-cert-auth"):
            with connect(address, pki, "server") as channel:
                enable_users(channel)
            found.append({caller: keys_of(caller) for caller in callers})
    assert found[1] == found[0] and len(set(found[0].values())) > 3


def test_the_same_kinds_of_authority_are_trusted(site: Site, pki: Path) -> None:
    """tests/tls compares the chains that Go can generate."""
    kinds = {"ed25519": "ed25519", "ed448": "ed448", "rsa": "rsa:2048", "pss": "rsa-pss",
             **{curve: f"ec -pkeyopt ec_paramgen_curve:{curve}"
                for curve in ("P-384", "P-521", "secp256k1", "brainpoolP256r1")}}
    for name, key in kinds.items():
        request = "openssl req -config /dev/null -x509 -nodes"
        for words in (f"-subj /CN=issuer -newkey {key} -keyout issuer.key -out issuer.pem -CA ca.pem "
                      "-CAkey ca.key -addext basicConstraints=critical,CA:TRUE",
                      "-subj /CN=leaf -key other.key -out leaf.pem -CA issuer.pem -CAkey issuer.key"):
            subprocess.run(f"{request} {words}".split(), cwd=pki, check=True, capture_output=True)
        (pki / f"{name}.pem").write_text((pki / "leaf.pem").read_text() + (pki / "issuer.pem").read_text())
        shutil.copy(pki / "other.key", pki / f"{name}.key")
    address = site.new_address()
    flags = member_flags(f"https://{address}", site.new_url()) | file_flags(pki / "server")

    def is_admitted(caller: str) -> bool:
        with connect(address, pki, caller) as channel:
            return succeeds(channel, "/etcdserverpb.Maintenance/Status", b"")

    for program in both():
        with started(*program, *as_arguments(flags)):
            assert set(filter(is_admitted, kinds)) == {"ed25519", "rsa", "P-384", "P-521"}, program


# Ways to write the section client-transport-security, and whether Firn must take them. It has the
# certificate and the key before the first line.
SECTIONS = [
    ("", True),
    ("  {ca}: {file}", True),
    ("  {ca}: {file}\n  {auth}: yes", True),
    ("  {ca}: ''\n  {ca}: {file}", True),
    ("  {ca}: {file}\n  {ca}: ~", True),
    ("  {ca}: ''\n  <<: {{{ca}: {file}}}", True),
    ("  <<: {{{ca}: {file}}}\n  {ca}: ''", True),
    ("  <<: [{{{ca}: {file}}}, {{{ca}: ''}}]", True),
    ("  <<: {{{ca}: {file}}}\n  <<: {{auto-tls: false}}", True),
    ("  {ca}: {file}\n{ca}: ''", True),
    ("  {ca}: {file}\n  ca-file: {file}\n  peer-client-cert-auth: true", True),
    ("  {ca}: {file}\n  {hosts}: [localhost]", False),  # etcd 3.4 does not know the key.
    ("  {ca}: {file}\n  {hosts}: ['localhost,other']", False),
    ("  {ca}: {file}\n  {hosts}: ['']", False),
    ("  {ca}: {file}\n  '<<': {{{ca}: ''}}", False),
    ("  {ca}: ''\n  {ca_again}: {file}", False),
    ("  {auth}: true\n{ca}: {file}", False),
    ("  {ca}: {file}\nClientTLSInfo: {{AllowedHostname: localhost}}", False),
    ("  {ca}: {file}\n  listen-client-http-urls: http://{spare}", False),
    ("  {ca}: {file}\nexperimental-listen-client-urls: http://{spare}", False),
]


@pytest.mark.parametrize("seed", seeds(len(SECTIONS)))
def test_a_configuration_file_admits_no_more(site: Site, pki: Path, tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)

    def spell(key: str) -> str:
        mixed = "".join(rng.choice((letter, letter.upper())) for letter in key)
        return rng.choice([key, key, key.title(), mixed, key.replace("s", "\u017f").replace("k", "\u212a")])

    section, must_match = SECTIONS[seed % len(SECTIONS)]
    flags = member_flags(f"https://{site.new_address()}", site.new_url())
    text = "\n".join([
        *(f"{key}: {value}" for key, value in flags.items()), f"{spell('client-transport-security')}:",
        f"  {spell('cert-file')}: {pki}/server.pem", f"  {spell('key-file')}: {pki}/server.key",
        section.format(ca=spell("trusted-ca-file"), ca_again=spell("Trusted-CA-file"),
                       auth=spell("client-cert-auth"), hosts=spell("allowed-hostname"),
                       file=pki / "ca.pem", spare=site.new_address())])
    (tmp_path / "etcd.yaml").write_text(text, rng.choice(["utf-8", "utf-8-sig", "utf-16"]),
                                        newline=rng.choice(["\n", "\r\n"]))
    found = []
    for program in both():
        with started(*program, f"--config-file={tmp_path}/etcd.yaml") as server:
            assert server.is_running or (not must_match and server.wait() > 0), text
            found.append(readers(server, pki, flags))
    assert found[1] == found[0] if must_match else found[1] <= found[0], text


def write_history(host: Host, rng: random.Random, count: int) -> int:
    """Compacts on the way. Returns the first revision that can be watched."""
    def put(number: int) -> dict[str, Any]:
        size = rng.choice([0, 1, 9, 40] * 20 + [900, 9000])
        return {"request_put": {"key": b"k%03d" % number, "value": rng.randbytes(size),
                                "lease": rng.choice((0, lease))}}

    lease, compacted = rng.getrandbits(63), 0
    with Wire(host.address) as wire:
        wire.call("Lease/LeaseGrant", {"ID": lease, "TTL": 9000})
        for step in range(count):
            changes = [put(number) for number in rng.sample(range(600), rng.choice((1, 3, 60)))]
            if rng.random() < 0.2:  # An open range may cover the puts before it.
                changes.append({"request_delete_range": {"key": b"k%03d" % rng.randrange(600),
                                                         "range_end": b"\0"}})
            revision = int(wire.call("KV/Txn", {"success": changes})["header"]["revision"])
            if step == count // 2:
                compacted = revision - rng.randrange(3)
                wire.call("KV/Compact", {"revision": compacted, "physical": True})
    host.put("last")
    return compacted + 1


def events_from(host: Host, revision: int) -> list[Any]:
    events = []
    request = {"create_request": {"key": b"\0", "range_end": b"\0", "start_revision": revision}}
    with Wire(host.address) as wire:
        for response in wire.stream("Watch/Watch", iter([request])):
            events += response.get("events", [])
            if events and events[-1]["kv"]["mod_revision"] == response["header"]["revision"]:
                break
    return events


@pytest.mark.parametrize("seed", seeds(2))
def test_a_healthy_database_is_taken_over_with_its_events(site: Site, seed: int) -> None:
    rng, [host] = random.Random(seed), site.cluster("a")
    host.etcd().ready()
    for _ in range(4):
        if rng.random() < 0.3:
            host.call("Maintenance/Defragment")
        first = write_history(host, rng, rng.choice((20, 60, 300)))
        host.ctl("snapshot", "save", host.directory / "db")
        run("restore", host.directory / "db", "--check")
    before = host.keys(), events_from(host, first)
    host.stop()
    assert (host.firn().ready().keys(), events_from(host, first)) == before
    host.ctl("snapshot", "save", host.directory / "db")
    run("restore", host.directory / "db", "--check")


def test_users_have_the_same_rights_after_a_takeover(site: Site) -> None:
    rng, [host] = random.Random(FIRST_SEED), site.cluster("a")
    users = [f"u{number}" for number in seeds(12)]

    def post(path: str, token: str = "", **fields: object) -> Any:
        """Returns None if the member refuses."""
        body = json.dumps(fields, default=lambda value: base64.b64encode(value).decode()).encode()
        request = urllib.request.Request(f"http://{host.address}/v3/{path}", body,
                                         {"Authorization": token} if token else {})
        with (contextlib.suppress(urllib.error.HTTPError),
              urllib.request.urlopen(request, timeout=SECONDS_MAX) as answer):
            return json.load(answer)
        return None

    def rights_of(user: str) -> set[tuple[str, bytes]] | None:
        login = post("auth/authenticate", name=user, password="second")
        return login and {(call, key) for call in ("range", "put") for key in (b" ", b"a", b"ax", b"b")
                          if post(f"kv/{call}", login["token"], key=key)}

    host.etcd("--bcrypt-cost=4").ready()
    for number, user in enumerate([*users, "root"]):
        assert post("auth/user/add", name=user, password="first", options={"no_password": number == 0})
        post("auth/user/changepw", name=user, password="second")
        assert post("auth/role/add", name=user) and post("auth/user/grant", user=user, role=user)
        for _ in range(6):
            post("auth/role/grant", name=user, perm={
                "permType": rng.randrange(2), "key": rng.choice((b"", b"a", b"a", b"a", b"c")),
                "range_end": rng.choice((b"", b"b", b"b", b"\0"))})
    assert post("auth/enable")
    before = [rights_of(user) for user in [*users, "root"]]
    assert before[0] is None and before[-1]
    host.stop()
    host.firn().ready()
    assert [rights_of(user) for user in [*users, "root"]] == before


def copy_directory(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)


def test_damage_that_etcd_refuses_is_refused(site: Site) -> None:
    [host] = site.cluster("a")
    write_history(host.etcd().ready(), random.Random(FIRST_SEED), 40)
    intact = host.keys()
    host.stop()
    copy_directory(host.data, host.directory / "intact")
    refusals = 0
    for seed in seeds(60):
        copy_directory(host.directory / "intact", host.data)
        print(seed, damage_a_file(host.data / "member", random.Random(seed)))
        try:
            served = host.firn().ready().keys()
        except NotReady:
            assert host.wait() == 1 and "cannot take over" in host.log(), host.log()
            assert not (host.data / "member/firn").exists()
            refusals += 1
            continue
        host.kill()
        # Nothing reveals damage inside a key or a value, to either program.
        assert served in (host.etcd().ready().keys(), intact)
        host.kill()
    assert refusals > len(seeds(60)) // 2


def test_a_damaged_member_gets_the_data_of_the_others(site: Site) -> None:
    damaged, *others = hosts = site.cluster("abc")
    start_etcd(hosts)
    first = write_history(damaged, random.Random(FIRST_SEED), 20)
    [keys, *_] = [host.keys() for host in hosts]
    stop(hosts)
    database = damaged.data / "member/snap/db"
    revision = first.to_bytes(8, "big") + b"_"
    database.write_bytes(database.read_bytes().replace(revision, bytes(9)))
    assert "start Firn on the other members" in damaged.refusal()
    start_firn(others)
    (damaged.data / "member").rename(damaged.directory / "damaged")
    assert damaged.firn("--initial-cluster-state=existing").ready().keys() == keys
