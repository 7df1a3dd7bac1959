# SPDX-License-Identifier: Apache-2.0
"""Three members as docs/server/cluster.md sets them up, with an encrypted archive on MinIO, and HAProxy."""
import contextlib
import json
import os
import types

import grpc

import pki
from archiving import Member
from balancers import start_haproxy
from etcd import rpc_pb2
from firn.v1 import database_pb2
from object_stores import BUCKET, CREDENTIALS, Minio
from ports import free_port
from program import run
from scrape import Scrape, fetch
from servers import Server
from waiting import until

PREFIX = b"/registry/"
USER, TRANSACTION_USER = "apiserver", "clerk"
GRANTS = {USER: [f"--prefix {PREFIX.decode()}"],
          TRANSACTION_USER: ["--all", "--all-keyspaces"]}  # The stream of changes covers all keys.
# Members do not see the certificates of the balancer's clients. This user has TRANSACTION_USER's role.
PASSWORD_USER, PASSWORD = "teller", "correct-horse"
SECONDS_MAX = 240  # For any wait. The machine may be saturated.
# Each member has an address of its own, so that nothing takes its ports while it is down.
HOSTS = ("127.0.80.1", "127.0.80.2", "127.0.80.3")
# Small enough that caches fill, and tables and the log turn over, within a minute or two.
SIZES = {"memory": "8MiB", "memtable": "1MiB", "log_kept": "2MiB", "log_segment": "1MiB"}
BUCKET_ACCESS = {**CREDENTIALS, "AWS_CONFIG_FILE": os.devnull,
                 "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "no_proxy": "*"}


class Connection:
    """A TLS connection to one of a member's two APIs. The certificate names the user."""

    def __init__(self, address, certificates, user):
        files = ("ca.pem", f"{user}.key", f"{user}.pem")
        self._channel = grpc.secure_channel(
            address, grpc.ssl_channel_credentials(*((certificates / name).read_bytes() for name in files)),
            [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1),
             ("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 1000)])
        self.range = self._method("etcdserverpb.KV/Range", rpc_pb2.RangeResponse)
        self.txn = self._method("etcdserverpb.KV/Txn", rpc_pb2.TxnResponse)
        self.compact = self._method("etcdserverpb.KV/Compact", rpc_pb2.CompactionResponse)
        self.grant = self._method("etcdserverpb.Lease/LeaseGrant", rpc_pb2.LeaseGrantResponse)
        self.hash = self._method("etcdserverpb.Maintenance/HashKV", rpc_pb2.HashKVResponse)
        self.watch = self._method("etcdserverpb.Watch/Watch", rpc_pb2.WatchResponse, "stream_stream")
        self.read = self._method("firn.v1.DatabaseService/Read", database_pb2.ReadResponse)
        self.keyspace = self._method("firn.v1.DatabaseService/Keyspace", database_pb2.KeyspaceResponse)

    def _method(self, name, response, kind="unary_unary"):
        return getattr(self._channel, kind)(
            f"/{name}", lambda request: request.SerializeToString(), response.FromString)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._channel.close()


class SecureMember(Member):
    """Its commands run as root. It keeps the addresses from its first start."""

    def __init__(self, directory, host, certificates, **settings):
        files = {"certificate": certificates / "firn-node.pem", "key": certificates / "firn-node.key"}
        super().__init__(
            directory, environment={
                **BUCKET_ACCESS, "FIRN_CLIENT_TLS_CA": str(certificates / "ca.pem"),
                "FIRN_CLIENT_TLS_CERT": str(certificates / "root.pem"),
                "FIRN_CLIENT_TLS_KEY": str(certificates / "root.key")},
            **{f"{port}listen": f"{host}:0" for port in ("", "peer_", "etcd_", "http_")},
            **{f"{port}tls_{name}": path for port in ("", "peer_") for name, path in files.items()},
            tls_client_ca=certificates / "ca.pem", peer_tls_ca=certificates / "ca.pem",
            tls_client_certificates="required")
        self.settings.update(settings)
        self.name = directory.name
        self._certificates = certificates

    def await_ready(self):
        until(lambda: self.ready_file.exists() or self.check_alive(), f"the start of {self.name}",
              seconds=SECONDS_MAX)
        super().await_ready()
        self.settings.update(listen=self.addresses["client"], **{
            f"{port}_listen": self.addresses[port] for port in ("peer", "etcd", "http")})

    def connect(self, user=USER, port="etcd"):
        return Connection(self.addresses[port], self._certificates, user)

    def metrics(self):
        return Scrape(types.SimpleNamespace(address=self.addresses["http"]))

    def is_ready(self):
        return fetch(self.addresses["http"], "/readyz")[0] == 200

    def ask(self, *words):
        """Returns the JSON output of a command."""
        return json.loads(self.firn(*words, "--json", "--timeout", SECONDS_MAX).stdout)


class Balancer(Server):
    """HAProxy with TLS on both sides, and a certificate that names no user. It listens on loopback,
    so its clients take it for a tunnel and never go around it."""

    def __init__(self, directory, certificates, members):
        super().__init__(directory)
        directory.mkdir()
        self._port, self._members = free_port(), members
        self.address = f"127.0.0.1:{self._port}"
        stem, bundle = pki.issue(certificates, "balancer", "IP:127.0.0.1"), directory / "bundle.pem"
        bundle.write_text("".join(stem.with_suffix(suffix).read_text() for suffix in (".pem", ".key")))
        self._tls = f"crt {bundle} ca-file {certificates}/ca.pem"

    def start(self):
        start_haproxy(self, self._port, [each.addresses["client"] for each in self._members], self._tls)


class Deployment(contextlib.ExitStack):
    """Leaving it kills all processes, and saves their logs in the directory."""

    def __init__(self, directory):
        super().__init__()
        self.directory = directory
        self.certificates = directory / "certificates"
        self.key_file = directory / "archive.key"
        self.bucket_folder = directory / "minio/data" / BUCKET
        self.members = []
        self.bucket = self.url = self.balancer = None

    def start(self, retention):
        self.certificates.mkdir()
        pki.issue(self.certificates, "firn-node", ",".join(f"IP:{host}" for host in HOSTS))
        for user in "root", *GRANTS:
            pki.issue(self.certificates, user, f"email:{user}@example.org")
        self.key_file.write_text(os.urandom(32).hex())
        self.bucket = self._own(Minio(self.directory / "minio"))
        self.url = self.bucket.url("firn")
        for number, host in enumerate(HOSTS, 1):
            member = self._own(self.new_member(
                self.directory / f"member{number}", host, archive=self.url,
                archive_key_file=self.key_file, archive_retention=retention, **SIZES))
            if self.members:
                member.settings["join"] = self.members[0].addresses["client"]
            self.members.append(member.start())
        first = self.members[0]
        until(lambda: first.firn("members").stdout.count("voter") == len(HOSTS), "three voters",
              seconds=SECONDS_MAX, interval=0.2)
        commands = ["user add root --no-password", "user grant root root"]
        for user, grants in GRANTS.items():
            commands += [f"role add {user}", *(f"role grant {user} readwrite {keys}" for keys in grants),
                         f"user add {user} --no-password", f"user grant {user} {user}"]
        commands += [f"user add {PASSWORD_USER}", f"user grant {PASSWORD_USER} {TRANSACTION_USER}"]
        for command in *commands, "auth enable":
            run(*command.split(), "--endpoints", first.addresses["client"], "--timeout", SECONDS_MAX,
                given=PASSWORD, **first.environment)
        self.balancer = self._own(Balancer(self.directory / "balancer", self.certificates, self.members))
        self.balancer.start()

    def database_url(self, user):
        hosts, files = ",".join(each.addresses["client"] for each in self.members), self.certificates
        return f"firns://{hosts}?ca={files}/ca.pem&cert={files}/{user}.pem&key={files}/{user}.key"

    def balancer_url(self):
        return f"firns://{PASSWORD_USER}:{PASSWORD}@{self.balancer.address}?ca={self.certificates}/ca.pem"

    def new_member(self, directory, host=HOSTS[0], **settings):
        return SecureMember(directory, host, self.certificates, **settings)

    def _own(self, server):
        self.callback(lambda: (server.directory / "log").write_text(server.log()))
        self.callback(server.kill)
        return server
