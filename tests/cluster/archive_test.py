# SPDX-License-Identifier: Apache-2.0
"""The shortest proof of the archive: a mistaken delete is undone, and a destroyed machine is
restored. archive_restore_test.py, archive_limit_test.py and undo_test.py have the rest."""
import shutil

from archiving import Member, moment, restored
from program import run


def test_a_delete_is_undone_and_a_destroyed_machine_is_restored(tmp_path):
    archive = tmp_path / "archive"
    with Member(tmp_path / "node", archive) as node:
        node.start().put({"app/a": "1", "app/b": "2"})
        node.etcd_put({"app/c": "3"})
        before = moment()
        node.delete(["app/a", "app/b"])
        node.etcd_delete("app/")
        node.put({"app/b": "newer"})
        node.firn("undo", "--prefix", "app/", "--to", before)
        undone = ({"app/a": "1", "app/b": "newer"}, {"app/c": "3"})
        assert node.state() == undone
        node.await_archived()
    shutil.rmtree(node.directory)
    assert ": whole, " in run("archive", "verify", archive).stdout
    assert restored(tmp_path / "newest", archive) == undone


def test_only_a_named_retention_shortens_that_of_the_archive(tmp_path):
    kept = f"keeping the archive's retention of {90 * 86_400} s: to shorten it, set archive-retention"
    with Member(tmp_path / "node", tmp_path / "archive") as node:
        def keeps_longer(**settings):
            before = node.log().count(kept)
            node.start(**settings).put({"k": "v"})
            node.await_archived()
            node.stop()
            return node.log().count(kept) > before

        assert not keeps_longer(archive_retention="90d")
        assert keeps_longer() and keeps_longer()
        assert not keeps_longer(archive_retention="7d")
        assert not keeps_longer()
