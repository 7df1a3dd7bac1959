# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of --help that write, and compares all data afterwards."""
import contextlib
import gzip
import re
import time

import plyvel
import pytest

import finding
from import_rocksdb_test import RocksDB
from mixed_sample import Lifetime
from user import ETCD_KEYS, changed, follows, gone, hints, needs_etcd, put

ROW = '{"id":"7","name":"Ann"}'
FILES = {"photo.jpg": "JFIF\0\n", "operations.txt": "put a 1\ndel counter\n",
         "users.csv": "id,name\n7,Ann\n", "events-1.csv": "id,name\n7,Ann\n8,Bob,B.\n",
         "orders.jsonl.gz": gzip.compress(b'{"customer":{"id":7},"order":1}\n'),
         "settings.json": '{"colour":"blue"}', "password.txt": "swordfish\n", "firn.toml": "",
         "places.geojson": '{"features":[{"properties":{"id":"a"}}]}'}


def each(*examples):
    """Parameters from rows that begin with an example."""
    rows = [row if isinstance(row, tuple) else (row,) for row in examples]
    return [pytest.param(*row, marks=follows(row[0]), id=row[0]) for row in rows]


def run_example(user, example):
    """Also types what the remark beside a shell's example suggests."""
    typed = finding.examples()[example].partition("then: ")[2]
    return user.run(example, "".join(f"{line}\n" for line in typed.split(" / ") if line))


@pytest.fixture(autouse=True)
def _files(user):
    for name, text in FILES.items():
        user.write(name, text)


@pytest.mark.parametrize("example, changes", each(
    ("firn put user:1 Alice", put("user:1", "Alice")),
    ("firn put photo:7 --file photo.jpg", put("photo:7", FILES["photo.jpg"])),
    ("firn put --keyspace sessions --create --ttl 10m 7 open",
     put("7", "open", Lifetime(600), "sessions")),
    ("firn put --hex 00ff 01", {("", b"\0\xff"): (b"\1", 0)}),
    ("firn del user:1", gone("user:1")),
    ("firn del --prefix session:", gone("session:1")),
    ("firn cas lock --if-absent me", put("lock", "me")),
    ("firn cas counter --if-value 7 8", put("counter", "8")),
    ("firn increment visits", put("visits", "1")),
    ("firn increment stock:7 -3", put("stock:7", "-3")),
    ("firn increment --ttl 10m requests:ann", put("requests:ann", "1", Lifetime(600))),
    (r"printf 'put a 1\nput b two\\x20words\ndel c\n' | firn batch",
     put("a", "1") | put("b", "two words")),
    ("firn batch --file operations.txt", put("a", "1") | gone("counter")),
    ("firn shell", gone("tmp:1")),
    ("echo 'count /registry/' | firn shell --etcd --read-only", {}),
    ("firn load orders.jsonl.gz --key customer.id,order --dry-run", {}),
    ("firn load settings.json --members", put("colour", "blue")),
    ("firn load places.geojson --array features --key properties.id",
     put("a", '{"properties":{"id":"a"}}')),
    ("firn load events-*.csv --number-rows --header-rows 1 --append --bad-rows bad.jsonl",
     put("000000000001", ROW)),
    ("firn flush", {}), ("firn flush --keep-changes 1h", {}),
    ("firn compact", {}), ("firn compact --level 1", {}), ("firn compact --all", {}),
    ("firn add-member --peer 10.0.0.4:7201 --client 10.0.0.4:7101 --directory 0123456789abcdef", {})))
def test_a_command_changes_only_its_keys_in_a_cluster(user, example, changes):
    user.serve_sample()
    user.run("firn put user:1 old; firn put tmp:1 old")
    run_example(user, example)
    user.check_cluster(put("user:1", "old") | put("tmp:1", "old") | changes)


@pytest.mark.parametrize("example, changes", each(
    ("echo -n Bob | firn put --data app.db --create user:2", put("user:2", "Bob")),
    ("firn del --data app.db --keyspace cache --prefix '' --yes", gone("page:1", keyspace="cache")),
    ("firn keyspace drop cache --yes --data app.db", gone(None, "page:1", keyspace="cache")),
    ("firn open /var/lib/app", put("user:1", "Alice B.")),
    ("echo 'scan user: 1000' | firn open /var/lib/app --read-only", {}),
    ("firn load users.csv --key id --key-prefix user: --data db", put("user:7", ROW)),
    ("firn flush --data /var/lib/app", {}), ("firn compact --data /var/lib/app", {}),
    ("firn node --data /tmp/n1", {})))
def test_a_command_changes_only_its_keys_in_a_directory(user, example, changes):
    path = re.search(r"(?:--data|open) (\S+)", example)[1]
    user.copy("database", path)
    run_example(user, example)
    user.check_database(path, changes)


@follows(DELETE_IF := "firn cas lock --if-revision 131072 --delete")
def test_a_comparison_deletes_only_that_revision(user):
    user.serve_sample()
    revision = user.run("firn put lock me").split()[1]
    user.fail(DELETE_IF)
    user.check_cluster(put("lock", "me"))
    user.stand_ins["131072"] = revision
    user.run(DELETE_IF)
    user.check_cluster()


@follows(COPY := "firn dump --data db | firn load - --data copy",
         COMPRESS := "firn dump --data db | zstd > db.jsonl.zst")
def test_a_dump_copies_a_directory_whole(user):
    user.copy("database", "db")
    user.run(COPY)
    user.check_database("copy")
    user.run(COMPRESS)
    user.serve("empty")
    user.run("firn load db.jsonl.zst; firn dump --no-etcd | firn load - --data back")
    assert user.data("--no-etcd") == user.sample.in_database
    user.check_database("back")


@follows(COPY_FIRN := "firn dump --no-etcd --endpoints old:7101 | firn load - --endpoints new:7101",
         COPY_ETCD := "firn dump --etcd | firn load - --etcd --endpoints other:7101")
def test_dumps_copy_a_cluster_whole(user):
    user.serve_sample()
    user.serve("empty", host=2)
    user.run(COPY_FIRN)
    user.run(COPY_ETCD)
    user.check_cluster(flags="--endpoints new:7101")


@pytest.mark.parametrize("layout", ["--format csv", "--format tsv", "--table", "--values"])
def test_a_dump_that_cannot_hold_everything_is_refused(user, layout):
    user.copy("database", "db")
    assert "keyspace" in user.fail(f"firn dump --data db {layout}")
    assert "expir" in user.fail(f"firn dump --data db {layout} --no-keyspaces --prefix session:")


@pytest.mark.parametrize("backup, restore", [pytest.param(*pair, marks=follows(*pair)) for pair in [
    ("firn backup monday.firn", "firn restore monday.firn --data /var/lib/firn"),
    ("firn backup - --node 10.0.0.2:7101 | zstd > monday.firn.zst",
     "zstd -dc monday.firn.zst | firn restore - --data /var/lib/firn")]])
def test_a_backup_restores_a_cluster_whole(user, backup, restore):
    node = user.serve_sample()
    user.run(backup)
    node.stop()
    user.run(restore)
    user.serve("/var/lib/firn")
    user.check_cluster()


@follows(BACKUP := "firn backup monday.firn --data /var/lib/app",
         CHECK := "firn restore monday.firn --check",
         REPAIR := "firn repair /var/lib/app --to /var/lib/app.new")
def test_a_backup_and_a_repair_keep_a_directory_whole(user):
    user.copy("database", "lib-app")
    for command in BACKUP, CHECK, "firn restore monday.firn --data restored", REPAIR:
        user.run(command)
    for path in "/var/lib/app", "restored", "/var/lib/app.new":
        user.check_database(path)


@follows(RECOVER := "firn recover /var/lib/firn --to /var/lib/firn.new")
def test_a_recovery_keeps_a_node_whole(user):
    user.copy("node", "lib-firn")
    user.write("answer", "yes\n")
    user.run(f"SHELL=/bin/bash script -qec '{RECOVER}' /dev/null < answer")
    user.serve("/var/lib/firn.new")
    user.check_cluster()


@pytest.mark.parametrize("example", each(
    "firn serve", "FIRN_MEMORY=1GiB firn serve",
    "firn serve --data /var/lib/firn --config /etc/firn/firn.toml", "firn etcd serve",
    "firn etcd serve --data-dir /var/lib/etcd --auto-compaction-retention 1h --firn-memory 1GiB"))
def test_a_node_serves_what_was_restored_to_its_directory(user, example):
    named = re.search(r"(?:--data\S* |data in )(\S+)", f"{example} {finding.examples()[example]}")
    node = user.serve_sample()
    user.run(f"firn backup - | firn restore - --data {named[1] if named else 'firn-data'}")
    node.stop()
    if "etcd" in example:
        user.start(example, "firn count --etcd-endpoint 127.0.0.1:2379")
        assert user.data("--etcd-endpoint 127.0.0.1:2379") == ETCD_KEYS
    else:
        user.start(example)
        assert user.data("--no-etcd") == user.sample.in_node


@follows(JOIN := "firn serve --data n2 --listen 127.0.0.1:7102 --peer-listen 127.0.0.1:7202 "
                 "--http-listen 127.0.0.1:7302 --join 127.0.0.1:7101 --bootstrap majority",
         "firn transfer", "firn transfer 3", "firn promote 4", "firn remove-member 4",
         "firn promote 4 --replace 2")
def test_members_change_and_keep_the_data(user):
    def add(host, flags=""):
        user.serve(f"n{host}", f"--join 127.0.0.1:7101 --bootstrap majority {flags}", host)

    first = user.serve_sample()
    user.start(JOIN, "firn count --node 127.0.0.1:7102")
    add(3)
    add(4, "--learner")
    for example in "firn transfer 3", "firn transfer", "firn promote 4":
        user.repeat(example, first)
    user.check_cluster(flags="--node 127.0.0.4:7101")
    user.repeat("firn remove-member 4", first)
    add(5, "--learner")
    user.stand_ins["4 --replace"] = "5 --replace"
    user.repeat("firn promote 4 --replace 2", first)
    user.check_cluster(flags="--node 127.0.0.5:7101")


ACCESS = [  # In an order in which each is possible.
    "firn role add app", "firn role grant app readwrite --prefix app/",
    "firn role grant app readwrite --keyspace sessions", "firn role grant auditor read --all",
    "firn user add ann", "firn user grant ann app", "firn user passwd ann",
    "firn user revoke ann app", "firn user remove ann", "firn user add ann < password.txt",
    "firn user add app --no-password", "firn role revoke app --prefix app/", "firn role remove app",
    "firn role add app; firn role grant app readwrite --prefix app/", "firn user remove ann",
    "firn user add ann; firn user grant ann app",
    "firn user add root; firn user grant root root; firn auth enable",
    "export FIRN_CLIENT_TOKEN=$(firn etcd token --user root); firn auth disable",
    "firn auth disable", "firn auth enable"]


@follows(*ACCESS)
def test_users_and_roles_change_no_key(user):
    user.serve_sample()
    user.run("firn role add auditor")
    for example in ACCESS:
        user.run(example, FILES["password.txt"])
    user.fail("firn count")
    assert "app" in user.run("firn user show ann --token $(firn etcd token --user ann < password.txt)")
    user.check_cluster(flags="--token $(firn etcd token --user root < password.txt)")


@needs_etcd
@follows(IMPORT := "etcdctl --endpoints old:2379 snapshot save etcd.db && firn etcd import etcd.db",
         RESTORE_SNAPSHOT := "firn restore snapshot.db --data /var/lib/etcd")
def test_a_snapshot_moves_etcds_keys(user):
    user.copy("node", "node")
    user.serve("node", host=2)
    user.serve("empty")
    user.stand_ins["old:"] = "127.0.0.2:"
    user.run(IMPORT)
    user.run("mv etcd.db snapshot.db")
    user.run(RESTORE_SNAPSHOT)
    user.serve("/var/lib/etcd", host=3)
    assert user.data("--etcd") == user.data("--etcd --node 127.0.0.3:7101") == ETCD_KEYS


@needs_etcd
@follows(EXPORT := "firn etcd export firn.db && etcdutl snapshot restore firn.db --data-dir new.etcd",
         *hints("cli/commands/etcd_export.cc", "--only-etcd"))
def test_etcd_serves_an_export_but_never_an_earlier_one(user):
    user.stand_ins["etcdutl"] = "etcdctl"  # Debian's etcd has only this one.
    node = user.serve_sample()
    assert "--only-etcd" in user.fail(EXPORT)  # The sample has keys of firn.v1.
    user.run("firn etcd export firn.db --only-etcd; firn put --etcd /app/config green")
    export = EXPORT.replace("export", "export --only-etcd")
    user.fail(export)
    user.run("test ! -e new.etcd; rm firn.db")
    user.run(export)
    node.stop()
    user.start("etcd --data-dir new.etcd", "firn count --etcd-endpoint 127.0.0.1:2379")
    assert user.data("--etcd-endpoint 127.0.0.1:2379") == changed(ETCD_KEYS, put("/app/config", "green"))


def now():
    return f"@{time.time():.6f}"


@follows(PREVIEW := "firn undo --prefix user: --to '10m ago' --dry-run",
         UNDO_SECRETS := "firn undo --prefix /registry/secrets/ --etcd-revision 4711",
         UNDO_KEYSPACE := "firn undo --keyspace orders --prefix '' --to '10m ago'",
         UNDO_ETCD := "firn undo --prefix /app/ --to 11:42 --etcd-endpoint db1:2379 "
                      "--archive s3://bucket/firn",
         RESTORE_MOMENT := "firn restore s3://bucket/firn --at '10m ago' --data /var/lib/firn")
def test_the_archive_brings_a_clusters_keys_back_whole(user):
    user.run("mkdir bucket")
    node = user.serve_sample("--archive s3://bucket/firn")
    user.repeat("firn archive verify s3://bucket/firn", node)
    revision = user.run("firn put --etcd /app/config blue").split()[1]
    user.stand_ins |= {"'10m ago'": now(), "11:42": now(), "4711": revision}
    user.run("firn del user:guest; firn keyspace drop orders --yes; firn del --etcd --prefix /")
    for example in PREVIEW, UNDO_SECRETS, UNDO_KEYSPACE, UNDO_ETCD:
        user.repeat(example, node)  # Until the archive has that moment.
    user.check_cluster(gone("user:guest"))
    node.stop()
    user.run(RESTORE_MOMENT)
    user.serve("/var/lib/firn")
    user.check_cluster()


@follows(UNDO := "firn undo --data /var/lib/app --prefix user: --to '10m ago'",
         ROTATE := "firn archive rotate-key s3://bucket/firn --archive-key-file old.key "
                   "--new-key-file new.key")
def test_the_archive_brings_a_directorys_keys_back_whole(user):
    user.run("mkdir bucket; umask 077; openssl rand -hex 32 > old.key; openssl rand -hex 32 > new.key")
    user.archive_sample("lib-app", "bucket/firn", archive_key_file=str(user.folder / "old.key"))
    user.environment["FIRN_ARCHIVE_KEY_FILE"] = "old.key"
    user.stand_ins["'10m ago'"] = before = now()
    user.run("firn del --data /var/lib/app --archive s3://bucket/firn --prefix user:")
    user.run(UNDO)
    user.check_database("/var/lib/app")
    user.run(ROTATE)
    user.run("firn restore s3://bucket/firn --archive-key-file new.key --data restored "
             f"--at {before}")
    user.check_database("restored")


@pytest.mark.parametrize("example, target", each(
    ("firn import leveldb /var/lib/app/db", "/var/lib/app/db"),
    ("firn import leveldb /var/lib/app/db --to /var/lib/app/new", "/var/lib/app/new")))
def test_an_import_copies_leveldb(user, example, target):
    user.run("mkdir /var/lib/app")
    with contextlib.closing(plyvel.DB(str(user.folder / "lib-app/db"), create_if_missing=True)) as old:
        old.put(b"a", b"1")
    user.run(example)
    assert user.data(f"--data {target}") == put("a", "1")


@pytest.mark.parametrize("example, source, target", each(
    ("firn import rocksdb /var/lib/app/db --to /var/lib/app/new", "lib-app/db", "lib-app/new"),
    ("firn import rocksdb people --to people.firn --wide-columns json", "people", "people.firn")))
def test_an_import_copies_rocksdb_with_its_families(user, example, source, target):
    user.run("mkdir /var/lib/app")
    with RocksDB(user.folder / source, families=["users"]) as old:
        old.write("put", b"a", b"1")
        old.write("put", b"b", b"2", family="users")
    user.run(example)
    assert user.data(f"--data {target}") == {
        ("users", None): {}, **put("a", "1"), **put("b", "2", keyspace="users")}
