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
