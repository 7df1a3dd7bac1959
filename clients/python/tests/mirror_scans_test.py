# SPDX-License-Identifier: Apache-2.0
"""Tests scans and snapshots that stay open on a mirror while its keys and its user change."""
import os
import time

import pytest

import firn
from program import run
from remote_test import Node, paused, url_of
from waiting import until

pytestmark = pytest.mark.filterwarnings("ignore:the mirror")
KEYS = [b"%03d" % number for number in range(100)]


@pytest.fixture(name="node")
def _node():
    with Node(tick="10ms", etcd_listen="127.0.0.1:0") as node:
        yield node


@pytest.fixture(name="writer")
def _writer(node):
    with firn.open(url_of(node)) as writer:
        yield writer


def overwrite(writer, mirror, rounds):
    """The keys take a quarter of 4 MiB."""
    for _ in range(rounds):
        for key in KEYS:
            writer[key] = os.urandom(10_000)
        with writer.snapshot() as written:
            until(lambda: (status := mirror.mirror_status())["sequence"] >= written.sequence
                  or status["error"], "the mirror follows")


def test_an_old_snapshot_does_not_stop_a_mirror_whose_keys_fit(node, writer):
    with firn.open(url_of(node) + "&mirror=1h&mirror_memory=4MiB") as mirror:
        overwrite(writer, mirror, 1)
        old = dict(writer.scan())
        with mirror.snapshot() as snapshot:
            overwrite(writer, mirror, 8)
            status = mirror.mirror_status()
            assert (status["state"], status["copies"]) == ("current", 1)
            assert dict(snapshot.scan()) == old


def test_a_mirror_names_the_scan_that_fills_its_memory_and_resumes_after_it(node, writer):
    with firn.open(url_of(node) + "&mirror=1h&mirror_memory=4MiB") as mirror:
        overwrite(writer, mirror, 1)
        old = list(writer.scan())
        scan = mirror.scan()
        first = next(scan)
        overwrite(writer, mirror, 8)
        status = mirror.mirror_status()
        assert "close the scan" in status["error"] and status["copies"] == 1
        assert [first, *scan] == old
        until(lambda: mirror.mirror_status()["state"] == "current", "the next copy")


def test_a_scan_of_large_values_fetches_small_pages(node, writer):
    writer.update({key: bytes(100_000) for key in KEYS})
    with firn.open(url_of(node) + "&mirror=1h") as mirror, paused(node):
        assert [key for key, _ in mirror.scan()] == KEYS
        assert mirror.mirror_status()["local_reads"] >= len(KEYS) // 3


def test_a_later_page_keeps_a_key_whose_renewal_may_be_on_its_way(node, writer):
    def scan_after_the_expiry():
        writer.put("last", "", expire_after=0.5)
        expires = time.time() + 0.5
        with mirror.snapshot() as snapshot, paused(node):
            if time.time() > expires - 0.25 or "last" not in snapshot:
                return None  # The machine is busy.
            until(lambda: time.time() > expires + 0.1, "the key is due")
            return [key for key, _ in mirror.scan()]

    writer.update(dict.fromkeys(KEYS, ""))
    with firn.open(url_of(node) + "&mirror=1h") as mirror:
        assert until(scan_after_the_expiry, "a scan") == [*KEYS, b"last"]


def test_a_revocation_ends_an_open_scan(node, writer, monkeypatch):
    def command(words, **environment):
        return run(*words.split(), given="password\n", FIRN_ENDPOINTS=node.addresses["client"],
                   **environment).stdout.strip()

    monkeypatch.delenv("LD_PRELOAD", raising=False)
    writer.update({b"k" + key: "" for key in KEYS})
    for words in ("user add root", "user grant root root", "user add ann", "role add app",
                  "user grant ann app", "role grant app read --prefix k", "auth enable"):
        command(words)
    token = command("etcd token --user root")
    url = url_of(node).replace("://", "://ann:password@") + "&mirror=1h&mirror_prefix=k"
    with firn.open(url) as mirror:
        scan = mirror.scan(prefix="k")
        next(scan)
        command("role revoke app --prefix k", FIRN_CLIENT_TOKEN=token)
        until(lambda: mirror.mirror_status()["error"], "the mirror ends")
        with pytest.raises(firn.InvalidArgument, match="permission denied"):
            list(scan)
