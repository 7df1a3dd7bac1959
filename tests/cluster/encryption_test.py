# SPDX-License-Identifier: Apache-2.0
"""Encrypts the archives and backups of real nodes, and rotates their keys."""
import concurrent.futures
import itertools
import json
import os
import shutil
import subprocess

import grpc
import pytest

from archiving import Member, moment, noise, restored
from ports import free_address
from program import PROGRAM, run, try_run
from servers import ANY_PORT, NotReady
from waiting import SECONDS_MAX, until

KEY = "--archive-key-file"
PLAINTEXT = "is not encrypted, although its data has an archive key"
KEY_IS_UNUSED = "is not encrypted, although a key was given"


@pytest.fixture(name="keys")
def _keys(tmp_path):
    paths = tmp_path / "old.key", tmp_path / "new.key"
    for path in paths:
        path.write_text(os.urandom(32).hex() + "\n")
    return paths


@pytest.fixture(name="node")
def _node(tmp_path, keys):
    with Member(tmp_path / "node", tmp_path / "archive", archive_key_file=keys[0],
                memtable="64KiB") as node:
        node.start().put({"password": "swordfish", **noise(200, 500)})
        node.await_archived()
        yield node


def assert_encrypted(folder):
    contents = [path.read_bytes() for path in folder.rglob("*")
                if path.is_file() and "~drafts" not in path.parts]
    assert contents
    assert all(each.startswith(b"frnenc") and b"swordfish" not in each for each in contents)


def rotate(source, keys, *flags, **options):
    return run("archive", "rotate-key", source, KEY, keys[0], "--new-key-file", keys[1], *flags,
               **options)


def test_every_command_needs_the_right_key(node, keys, tmp_path):
    archive, state, time = tmp_path / "archive", node.state(), moment()
    node.delete(["password"])
    node.await_archived()
    undo = ["undo", "--endpoints", node.addresses["client"], "--prefix", "pass", "--to", time]
    for command in (["archive", "list", archive], ["archive", "verify", archive], undo,
                    ["restore", archive, "--data", tmp_path / "data"]):
        for flags, text in ([], "no key was given"), ([KEY, keys[1]], "wrong key"), ([KEY, ""], "empty"):
            assert text in run(*command, *flags, exit_code=2 if command is undo else 1).stderr
        run(*command, FIRN_ARCHIVE_KEY_FILE=str(keys[0]))
    assert node.state() == state
    assert restored(tmp_path / "past", archive, "--at", time, KEY, keys[0]) == state
    assert keys[0].read_text().strip() not in node.log() + node.firn("status", "--json").stdout
    node.stop()
    assert_encrypted(archive)
    piece = max(archive.glob("*/log/*"), key=lambda path: path.stat().st_size)
    piece.write_bytes(b"frnarchl, added without the key")
    said = run("archive", "verify", archive, KEY, keys[0], exit_code=1).stdout
    assert f"{piece}: is not encrypted" in said


def test_a_forgotten_or_wrong_key_uploads_nothing(node, keys, tmp_path):
    archive = tmp_path / "archive"
    node.stop()
    objects = sorted(archive.glob("*/[!~]*/*"))
    for key, text in (None, "no key was given"), (keys[1], "wrong key"):
        node.start(archive_key_file=key).put({"later": "swordfish"})
        until(lambda: text in node.archive()["error"], text, node)
        node.kill()
    assert sorted(archive.glob("*/[!~]*/*")) == objects
    with Member(tmp_path / "other", archive) as other:
        with pytest.raises(NotReady, match="no key was given"):
            other.start()
    assert_encrypted(archive)
    with pytest.raises(NotReady, match="would be lost with it"):
        node.start(archive_key_file=shutil.copy(keys[0], node.data / ".key"))
    node.start().await_archived()
    assert restored(tmp_path / "new", archive, KEY, keys[0]) == node.state()


def test_a_node_that_had_a_key_uploads_no_plaintext_to_an_emptied_store(node, tmp_path):
    node.stop()
    shutil.rmtree(tmp_path / "archive")
    node.start(archive_key_file=None).put({"later": "swordfish"})
    until(lambda: node.archive()["error"] or list(tmp_path.glob("archive/*/log/*")), "a put", node)
    assert "no key was given" in node.archive()["error"]
    assert not list(tmp_path.glob("archive/*/*"))


@pytest.mark.parametrize("source", ["archive", "backup", "directory"])
def test_a_copy_needs_a_key_until_its_mark_is_deleted(node, keys, tmp_path, source):
    node.firn("backup", tmp_path / "backup", KEY, keys[0])
    node.stop()
    with Member(tmp_path / "copy", tmp_path / "elsewhere") as copy:
        if source == "directory":
            run("recover", node.data, "--to", copy.data, "--yes")
        else:
            run("restore", tmp_path / source, "--data", copy.data, KEY, keys[0])
        with pytest.raises(NotReady, match="no key was given.*ARCHIVE-ENCRYPTED"):
            copy.start()
        assert not list(tmp_path.glob("elsewhere/*/*"))
        (copy.data / "ARCHIVE-ENCRYPTED").unlink()
        copy.start().await_archived()


def test_members_pass_the_mark_on_until_each_has_deleted_it(node, keys, tmp_path):
    def needs_key(member):
        backup = try_run("backup", "-", "--endpoints", member.addresses["client"], text=False)
        assert (b"needs a key too" in backup.stderr) == (not backup.stdout), backup.stderr
        return backup.returncode != 0

    def join(member, other):
        member.start(join=other.addresses["client"])
        until(lambda: other.firn("members").stdout.count("voter") == 2, "two voters", other, member)

    node.firn("backup", tmp_path / "backup", KEY, keys[0])
    node.stop()
    with (Member(tmp_path / "first") as first, Member(tmp_path / "second") as second,
          Member(tmp_path / "third") as third, Member(tmp_path / "fourth") as fourth):
        run("restore", tmp_path / "backup", "--data", first.data, KEY, keys[0])
        first.start()
        for former, heir in (first, second), (second, third):
            join(heir, former)
            assert (heir.data / "ARCHIVE-ENCRYPTED").exists()
            heir.firn("remove-member", former.addresses["node"], "--timeout", SECONDS_MAX)
            former.kill()
            assert needs_key(heir) and PLAINTEXT in heir.firn("dump").stderr
        third.stop()
        (third.data / "ARCHIVE-ENCRYPTED").unlink()
        assert not needs_key(third.start())
        join(fourth, third)
        assert not needs_key(fourth)


def test_a_joiner_without_the_key_uploads_nothing_to_another_store(node, tmp_path):
    with Member(tmp_path / "joiner", tmp_path / "elsewhere") as joiner:
        with pytest.raises(NotReady, match="no key was given.*ARCHIVE-ENCRYPTED"):
            joiner.start(join=node.addresses["client"])
    assert not list(tmp_path.glob("elsewhere/*/*"))


@pytest.mark.parametrize("is_late", [False, True])
@pytest.mark.parametrize("has_peer_urls", [False, True])
def test_a_founder_without_the_key_uploads_nothing(keys, tmp_path, has_peer_urls, is_late):
    ports = {name: free_address() for name in "abc"}

    def member(name, store, **settings):
        if has_peer_urls:
            settings |= {"name": name, "peer_listen": ports[name], "initial_cluster": ",".join(
                f"{other}=http://{address}" for other, address in ports.items())}
        else:
            settings |= {"listen": ports[name], "join": ",".join(ports.values()),
                         "bootstrap": "majority"}
        return Member(tmp_path / name, tmp_path / store, **settings)

    with (member("a", "archive", archive_key_file=keys[0]) as first,
          member("b", "archive", archive_key_file=keys[0]) as second,
          member("c", "elsewhere") as keyless,
          concurrent.futures.ThreadPoolExecutor() as pool):
        for start in [pool.submit(first.start), pool.submit(second.start)] if is_late else []:
            start.result()
        if not is_late:
            first.serve(first.settings)
        with pytest.raises(NotReady, match="no key was given.*ARCHIVE-ENCRYPTED"):
            keyless.start()
    assert not list(tmp_path.glob("elsewhere/*/*"))


def test_a_node_that_waits_for_another_cluster_passes_no_mark_on(keys, tmp_path):
    waiting_at = free_address()
    with (Member(tmp_path / "first") as first, Member(tmp_path / "joiner") as joiner,
          Member(tmp_path / "other", tmp_path / "archive", archive_key_file=keys[0]) as other):
        other.serve(other.settings | {"listen": waiting_at, "bootstrap": "majority",
                                      "join": f"{waiting_at},{free_address()}"})
        other.await_log("no cluster member found yet")
        joiner.start(join=f"{waiting_at},{first.start().addresses['client']}")
        assert not (joiner.data / "ARCHIVE-ENCRYPTED").exists()


def test_members_that_are_older_than_the_key_get_the_mark(keys, tmp_path):
    with Member(tmp_path / "first") as first, Member(tmp_path / "second") as second:
        second.start(join=first.start().addresses["client"])
        first.stop()
        first.start(archive=tmp_path / "archive", archive_key_file=keys[0],
                    listen=first.addresses["client"], peer_listen=first.addresses["peer"])
        until((second.data / "ARCHIVE-ENCRYPTED").exists, "the mark", first, second)


def test_a_restart_replaces_an_archive_whose_key_objects_are_lost(node, keys, tmp_path):
    node.stop()
    shutil.rmtree(next(tmp_path.glob("archive/*/FIRN-KEYS")))
    node.start().await_archived()
    assert restored(tmp_path / "new", tmp_path / "archive", KEY, keys[0]) == node.state()


def test_a_cluster_with_cold_tables_rotates_its_key(node, keys, tmp_path):
    archive = tmp_path / "archive"
    with Member(tmp_path / "cold", archive, archive_local_limit="1MiB", memtable="256KiB") as cold:
        cold.start(join=node.addresses["client"], archive_key_file=keys[0])
        node.put(noise(3_000, 1_000, "cold"))
        until(lambda: cold.archive()["cold_bytes"], "cold tables", cold)
        assert "wrong key" in rotate(archive, (keys[1], other_key(tmp_path)), exit_code=1).stderr
        assert rotate(archive, keys, "--keep-old-key").stdout.count("also key") == 2
        for member in node, cold:
            member.stop()
            member.start(archive_key_file=keys[1])
        node.put({"after": "rotation"})
        assert rotate(archive, keys).stdout.count("only key") == 2
        state = cold.state()
        assert len(state[0]) == 3_202
        for member in node, cold:
            member.await_archived()
    node.kill()
    assert "wrong key" in run("archive", "list", archive, KEY, keys[0], exit_code=1).stderr
    with Member(tmp_path / "new", archive, archive_local_limit="1MiB") as new:
        run("restore", archive, "--cold", "--data", new.data, KEY, keys[1])
        assert new.start(archive_key_file=keys[1]).state() == state
        new.await_archived()
    assert_encrypted(archive)


def test_a_writer_can_return_to_the_old_key_as_the_rotation_advises(node, keys, tmp_path):
    archive = tmp_path / "archive"
    assert "until a writer starts" in rotate(archive, keys, "--keep-old-key").stderr
    node.stop()
    node.start(archive_key_file=keys[1]).put({"after": "rotation"})
    node.await_archived()
    node.stop()
    assert "--keep-old-key" in run("archive", "list", archive, KEY, keys[0], exit_code=1).stderr
    rotate(archive, keys[::-1], "--keep-old-key")
    node.start(archive_key_file=keys[0]).await_archived()
    assert restored(tmp_path / "new", archive, KEY, keys[0]) == node.state()


@pytest.mark.parametrize("has_key", [True, False])
def test_a_plaintext_copy_warns_or_is_refused_if_its_data_has_a_key(keys, tmp_path, has_key):
    outputs = (tmp_path / f"output{number}" for number in itertools.count())
    key, database = [KEY, keys[0]] if has_key else [], tmp_path / "db"

    def warns(*command):
        return PLAINTEXT in run(*command, next(outputs)).stderr

    def needs_key(*source):
        output = next(outputs)
        run("backup", *source, output, "--plaintext", FIRN_ARCHIVE_KEY_FILE=str(keys[0]))
        run("restore", output, "--check")
        backup = try_run("backup", *source, "-", text=False)
        if backup.returncode != 0:
            assert not backup.stdout and b"--archive-key-file, or --plaintext" in backup.stderr
        return backup.returncode != 0

    with Member(tmp_path / "node", tmp_path / "archive",
                archive_key_file=keys[0] if has_key else None) as node:
        node.start().put({"password": "swordfish"})
        client = ["--endpoints", node.addresses["client"]]
        etcd = ["--etcd-endpoint", node.addresses["etcd"]]
        export = ["etcd", "export", "--only-etcd", *etcd]
        for command in (["dump", *client], ["dump", *etcd], export):
            assert warns(*command) == has_key, command
        strict = try_run("dump", "--strict", *client)
        assert (strict.returncode != 0) == (PLAINTEXT in strict.stderr) == (not strict.stdout) == has_key
        assert needs_key(*client) == has_key
        said = run(*export, next(outputs), FIRN_ARCHIVE_KEY_FILE=str(keys[0])).stderr
        assert (PLAINTEXT if has_key else KEY_IS_UNUSED) in said
        node.await_archived()
        node.stop()
        assert (PLAINTEXT in node.log()) == has_key
    run("put", "k", "v", "--data", tmp_path / "first", "--create")
    run("backup", tmp_path / "first.firn", "--data", tmp_path / "first", *key)
    run("restore", tmp_path / "first.firn", "--data", database, *key)
    run("restore", database, "--data", tmp_path / "second")
    assert needs_key("--data", database) == needs_key("--data", tmp_path / "second") == has_key
    for command in (["dump", "--data", database], ["repair", database, "--to"]):
        assert warns(*command) == has_key, command
    said = run("repair", node.data / "store-1", "--to", tmp_path / "repaired", exit_code=3).stderr
    assert (PLAINTEXT in said) == needs_key("--data", tmp_path / "repaired") == has_key
    with Member(tmp_path / "copy") as copy:
        run("restore", tmp_path / "archive", "--data", copy.data, *key)
        assert needs_key("--endpoints", copy.start().addresses["client"]) == has_key


def test_an_empty_or_ignored_key_setting_writes_no_plaintext(keys, tmp_path):
    def refusal(*words, key):
        return run(*words, exit_code=2, cwd=tmp_path, FIRN_ARCHIVE_KEY_FILE=str(key)).stderr

    run("put", "k", "v", "--data", tmp_path / "db", "--create")
    before = sorted(tmp_path.iterdir())
    serve = ["serve", "--archive", "archive", "--listen", ANY_PORT, "--peer-listen", ANY_PORT, "--http-listen="]
    assert "FIRN_ARCHIVE_KEY_FILE is empty" in refusal(*serve, key="")
    assert f"{KEY} is empty" in refusal(*serve, KEY, "", key=keys[0])
    as_etcd = ["etcd", "serve", "--dry-run", "--firn-archive", "archive"]
    assert "pass --firn-archive-key-file" in refusal(*as_etcd, key=keys[0])
    assert "or pass --plaintext" in refusal("backup", "monday", "--data", "db", key="")
    assert sorted(tmp_path.iterdir()) == before
    for words in ([*as_etcd, "--firn-archive-key-file", keys[0]],
                  ["backup", "monday", "--data", "db", "--plaintext"], ["restore", "monday", "--check"]):
        run(*words, cwd=tmp_path, FIRN_ARCHIVE_KEY_FILE="")


def test_a_dump_warns_that_its_key_does_not_encrypt_it(keys, tmp_path):
    run("put", "k", "v", "--data", tmp_path / "db", "--create")
    assert KEY_IS_UNUSED in run("dump", "--data", tmp_path / "db", KEY, keys[0]).stderr


@pytest.mark.parametrize("code, text, warns", [
    (grpc.StatusCode.INTERNAL, "the proxy has failed", True),
    (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied", False)])
def test_a_dump_warns_if_it_cannot_learn_of_the_key(node, code, text, warns):
    class Relay(grpc.GenericRpcHandler):
        def service(self, handler_call_details):
            def forward(request, context):
                if handler_call_details.method.endswith("/Status"):
                    context.abort(code, text)
                return channel.unary_unary(handler_call_details.method)(request, timeout=SECONDS_MAX)
            return grpc.unary_unary_rpc_method_handler(forward)

    node.etcd_put({"password": "swordfish"})
    with (grpc.insecure_channel(node.addresses["etcd"]) as channel,
          concurrent.futures.ThreadPoolExecutor(2) as pool):
        server = grpc.server(pool, [Relay()])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        try:
            dump = run("dump", "--etcd-endpoint", f"127.0.0.1:{port}")
        finally:
            server.stop(None).wait()
    assert "swordfish" in dump.stdout and ("did not say whether" in dump.stderr) == warns


def other_key(folder):
    (folder / "other.key").write_text(os.urandom(32).hex())
    return folder / "other.key"


@pytest.mark.parametrize("scheme", ["", "file://"])
def test_backups_are_encrypted_and_rotate(node, keys, tmp_path, scheme):
    (folder := tmp_path / "backups").mkdir()
    backup = f"{scheme}{folder}/monday"
    size = json.loads(node.firn("backup", backup, KEY, keys[0], "--json").stdout)["size_bytes"]
    assert_encrypted(folder)
    rotate(backup, keys)
    for flags, text in ([], "no key was given"), ([KEY, keys[0]], "wrong key"):
        assert text in run("restore", backup, "--check", *flags, exit_code=1).stderr
    assert restored(tmp_path / "new", backup, KEY, keys[1]) == node.state()

    joined = b"".join(path.read_bytes() for path in sorted(folder.glob("monday*")))
    assert len(joined) == size
    (folder / "friday").write_bytes(joined)
    run("restore", folder / "friday", "--check", KEY, keys[1])
    run("restore", (folder / "friday").as_uri(), "--check", KEY, keys[1], exit_code=1 if scheme else 0)
    (folder / "cut").write_bytes(joined[:-1])
    node.firn("backup", folder / "plain", "--plaintext")
    for name, text in ("cut", "fails authentication"), ("plain", "is not encrypted"):
        assert text in run("restore", folder / name, "--data", tmp_path / "no", KEY, keys[1],
                           exit_code=1).stderr
        assert not (tmp_path / "no").exists()


def test_a_backup_to_a_pipe_is_encrypted(node, keys, tmp_path):
    (tmp_path / "piped").write_bytes(subprocess.check_output(
        [PROGRAM, "backup", "-", "--endpoints", node.addresses["client"], KEY, keys[0]],
        timeout=SECONDS_MAX))
    assert ": whole, " in run("restore", tmp_path / "piped", "--check", KEY, keys[0]).stdout
