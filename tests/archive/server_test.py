# SPDX-License-Identifier: Apache-2.0
"""Runs a node's archive, its undo and its backups on real S3 servers."""
import os
import urllib.request

import pytest

from archiving import Member, moment, noise, restored
from object_stores import CREDENTIALS, S3_SERVERS, SECRET_KEY
from program import run
from servers import NotReady
from waiting import SECONDS_MAX, until

ENVIRONMENT = {**CREDENTIALS, "AWS_CONFIG_FILE": os.devnull,
               "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "no_proxy": "*"}


@pytest.fixture(name="bucket", params=S3_SERVERS, scope="module")
def _bucket(request):
    if reason := request.param.missing():
        pytest.skip(reason)
    with request.param() as server:
        yield server


def test_wrong_credentials_fail_the_start(bucket, tmp_path):
    wrong = {**ENVIRONMENT, "AWS_SECRET_ACCESS_KEY": "hunter2"}
    with Member(tmp_path, bucket.url("wrong"), wrong) as node:
        with pytest.raises(NotReady, match="check the URL and the credentials"):
            node.start()
        assert "hunter2" not in node.log()


def test_missing_credentials_fail_only_the_first_start(bucket, tmp_path):
    url, file = bucket.url("late"), tmp_path / "credentials"
    profile = "[default]\n" + "".join(f"{name.lower()} = {value}\n"
                                      for name, value in CREDENTIALS.items())
    unset = [*CREDENTIALS, *(name for name in os.environ if name.startswith("AWS_"))]
    environment = {**ENVIRONMENT, **dict.fromkeys(unset, ""), "AWS_CONFIG_FILE": os.devnull,
                   "AWS_SHARED_CREDENTIALS_FILE": str(file)}
    with Member(tmp_path / "node", url, environment) as node:
        with pytest.raises(NotReady, match="no credentials"):
            node.start()
        file.write_text(profile)
        node.start().await_archived()
        assert node.stop() == 0
        file.unlink()
        node.start().put({"k": "v"})
        until(lambda: "no credentials" in node.archive()["error"], "the report", node)
        file.write_text(profile)
        node.await_archived()
    assert restored(tmp_path / "new", url, **ENVIRONMENT) == ({"k": "v"}, {})


def test_undo_backup_and_restore_across_a_restart_of_the_store(bucket, tmp_path):
    url, old = bucket.url("firn"), noise(3_000, 1_000)
    with Member(tmp_path / "node", url, ENVIRONMENT, archive_local_limit="1MiB") as node:
        bucket.kill()
        node.start().put(old)
        node.etcd_put({"k": "1"})
        until(lambda: node.archive()["error"], "an error", node)
        with urllib.request.urlopen(f"http://{node.addresses['http']}/api/v1/status",
                                    timeout=SECONDS_MAX) as page:
            status = node.firn("status")
            assert SECRET_KEY not in (page.read().decode() + node.log()
                                      + status.stdout + status.stderr)
        bucket.start()
        node.firn("flush")
        until(lambda: node.archive()["cold_bytes"], "cold tables", node)
        before = moment()
        node.delete(list(old)[:100])
        node.etcd_delete("k")
        node.await_archived()
        node.firn("undo", "--prefix", "k", "--to", before)
        node.firn("backup", bucket.url("backups/monday.firn"))
        node.await_archived()
    state = (old, {"k": "1"})
    run("archive", "verify", url, **ENVIRONMENT)
    assert restored(tmp_path / "backup", bucket.url("backups/monday.firn"), **ENVIRONMENT) == state
    with Member(tmp_path / "cold", url, ENVIRONMENT, archive_local_limit="1MiB") as cold:
        run("restore", url, "--cold", "--data", cold.data, **ENVIRONMENT)
        assert cold.start().state() == state


def test_an_encrypted_archive_and_backup_rotate_their_key(bucket, tmp_path):
    old, new = tmp_path / "old.key", tmp_path / "new.key"
    for path in old, new:
        path.write_text(os.urandom(32).hex())
    archive, backup = bucket.url("sealed a+b"), bucket.url("sealed.firn")
    with Member(tmp_path / "node", archive, {**ENVIRONMENT, "FIRN_ARCHIVE_KEY_FILE": str(old)},
                archive_local_limit="1MiB", memtable="256KiB") as node:
        node.start().put(noise(3_000, 1_000))
        until(lambda: node.archive()["cold_bytes"], "cold tables", node)
        node.await_archived()
        node.firn("backup", backup)
        state = node.state()
    for name, url in ("archive", archive), ("backup", backup):
        run("archive", "rotate-key", url, "--archive-key-file", old, "--new-key-file", new, **ENVIRONMENT)
        assert restored(tmp_path / name, url, "--archive-key-file", new, **ENVIRONMENT) == state
