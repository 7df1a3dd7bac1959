# SPDX-License-Identifier: Apache-2.0
"""What the tests of the archive share: a node, both APIs' contents, and a store's outage."""
import base64
import contextlib
import ctypes
import datetime
import json
import os
import re
import time

from program import run
from servers import ANY_PORT, FirnServer
from waiting import SECONDS_MAX, until
from wire import Wire

AT_FDCWD, RENAME_EXCHANGE = -100, 2


def moment():
    """Returns a time that is later than every finished write, and earlier than every new one."""
    millisecond = time.time_ns() // 1_000_000 + 1
    until(lambda: time.time_ns() // 1_000_000 > millisecond, "the next millisecond")
    return (datetime.datetime.fromtimestamp(0, datetime.UTC)
            + datetime.timedelta(milliseconds=millisecond)).isoformat()


def noise(keys, size, prefix="k"):
    """Returns keys whose values do not compress much."""
    return {f"{prefix}{number:06}": base64.b64encode(os.urandom(size * 3 // 4)).decode()
            for number in range(keys)}


@contextlib.contextmanager
def outage(archive):
    """Makes every request to a directory store fail, by exchanging it with a link to itself."""
    aside = archive.with_name(archive.name + ".aside")
    aside.symlink_to(archive)

    def exchange():
        assert ctypes.CDLL(None).renameat2(AT_FDCWD, bytes(archive), AT_FDCWD, bytes(aside),
                                           RENAME_EXCHANGE) == 0
    exchange()
    try:
        yield
    finally:
        exchange()
        aside.unlink()


class Member(FirnServer):
    """A node with both APIs. Keyword arguments are its settings."""

    def __init__(self, directory, archive=None, environment=None, **settings):
        super().__init__(directory)
        self.directory.mkdir(exist_ok=True)
        self.data = self.directory / "data"
        self.environment = environment or {}
        self.settings = {"etcd_listen": ANY_PORT, "http_listen": ANY_PORT, **settings}
        if archive:
            self.settings = {"archive": archive, "archive_interval": "50ms", **self.settings}

    def __exit__(self, kind, *_):
        self.end()
        if kind:
            print(f"--- {self.directory}\n{self.log()}")

    def start(self, **more):
        """A setting whose value is None is omitted."""
        self.serve({name: value for name, value in (self.settings | more).items() if value is not None},
                   **self.environment)
        self.await_ready()
        return self

    def firn(self, command, *arguments, **options):
        return run(command, "--endpoints", self.addresses["client"], *arguments,
                   **self.environment, **options)

    def put(self, pairs):
        lines = "".join(f"put {key} {value}\n" for key, value in pairs.items())
        return json.loads(self.firn("batch", "--json", "--at-once", 500, "--timeout", SECONDS_MAX,
                                    given=lines).stdout)["revision"]

    def delete(self, keys):
        self.firn("batch", "--at-once", 10_000, given="".join(f"del {key}\n" for key in keys))

    def keys(self):
        scan = self.firn("scan", "--timeout", SECONDS_MAX).stdout
        return dict(line.split("\t") for line in scan.splitlines())

    def etcd(self, method, **fields):
        with Wire(self.address) as wire:
            return wire.call(method, fields)

    def etcd_put(self, pairs, lease=0):
        """Returns the last revision."""
        puts = [{"request_put": {"key": key.encode(), "value": value.encode(), "lease": lease}}
                for key, value in pairs.items()]
        for first in range(0, len(puts), 8):
            header = self.etcd("KV/Txn", success=puts[first:first + 8])["header"]
        return int(header["revision"])

    def etcd_delete(self, prefix):
        self.etcd("KV/DeleteRange", key=prefix.encode(), range_end=prefix.encode() + b"\xff")

    def etcd_keys(self):
        return {base64.b64decode(entry["key"]).decode():
                base64.b64decode(entry.get("value", "")).decode()
                for entry in self.etcd("KV/Range", key=b"\0", range_end=b"\0").get("kvs", [])}

    def state(self):
        return self.keys(), self.etcd_keys()

    def archive(self):
        """Returns this node's status of its archive."""
        nodes = json.loads(self.firn("status", "--json").stdout)["nodes"]
        return next(node for node in nodes if node["node_id"] == self.addresses["node"])["archive"]

    def await_highest_level(self):
        until(lambda: re.search(r"cluster level (\d+) of \1\b", self.firn("status").stdout),
              "the highest cluster level", self)

    def await_archived(self):
        self.etcd("KV/Range", key=b"x")  # Waits until this node has applied all writes.
        until(lambda: (now := self.archive())["lag_ms"] == 0 and not now["error"], "archived", self)


@contextlib.contextmanager
def cluster_of(size, directory, archive, **settings):
    with contextlib.ExitStack() as stack:
        members = [stack.enter_context(Member(directory / f"node{number}", archive, **settings))
                   for number in range(1, size + 1)]
        first = members[0].start()
        for member in members[1:]:
            member.start(join=first.addresses["client"])
        until(lambda: first.firn("members").stdout.count("voter") == size, "the voters", *members)
        yield members


def spans(archive):
    return json.loads(run("archive", "list", archive, "--json").stdout)["spans"]


def restored(directory, *source, **environment):
    """Restores a node, and returns what its clients see."""
    with Member(directory) as node:
        run("restore", *source, "--data", node.data, **environment)
        return node.start().state()
