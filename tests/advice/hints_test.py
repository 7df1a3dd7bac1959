# SPDX-License-Identifier: Apache-2.0
"""Makes a mistake or meets a failure, does what the message says, and compares all data afterwards."""
import contextlib
import re
import time

import plyvel
import pytest

import firn
from user import ETCD_KEYS, follows, gone, hints, needs_etcd, put, quoted

PAGE = gone("page:1", keyspace="cache")


def case(source, flag, command, changes, given=""):
    return pytest.param(command, flag, changes, given, marks=follows(*hints(source, flag)),
                        id=f"{source} {flag}")


@pytest.mark.parametrize("command, flag, changes, given", [
    case("cli/commands/keyspace.cc", "--yes", "keyspace drop cache", PAGE | gone(None, keyspace="cache")),
    case("cli/store/key_actions.cc", "--yes", "del --keyspace cache --prefix ''", PAGE),
    case("cli/store/directory_command.cc", "--create", "put --keyspace more a 1",
         {("more", None): {}} | put("a", "1", keyspace="more")),
    case("cli/store/batch_lines.cc", "--literal", "batch", put("a", "C:\\Users"), "put a C:\\Users\n"),
    case("cli/store/batch_lines.cc", "--allow-empty", "batch", put("a", "1") | put("b", ""), "put a 1\nput b \n"),
    case("cli/store/batch_lines.cc", "--no-final-newline", "batch", put("a", "1") | put("b", "2"), "put a 1\nput b 2"),
    case("cli/commands/batch.cc", "--no-expiry", "batch", put("a", "1") | put("b", ""), "a\t1\nb\t\n")])
@pytest.mark.parametrize("on_node", [False, True])
def test_the_advised_flag_changes_only_the_named_keys(user, command, flag, changes, given, on_node):
    if on_node:
        user.serve_sample()
    else:
        user.copy("database", "db")
        command += " --data db"
    user.fail(f"firn {command}", given)
    user.run(f"firn {command} {flag}", given)
    user.check_cluster(changes) if on_node else user.check_database("db", changes)


@follows(*hints("cli/store/batch_lines.cc", "--escaped", "--hex"))
def test_a_batch_keeps_escapes_and_keys_that_look_like_comments(user):
    user.copy("database", "db")
    assert "--escaped" in user.fail("firn batch --data db", "put a x\\ty\n")
    user.run("firn batch --data db --escaped", "put a x\\ty\n")
    assert "escape" not in user.run("firn batch --data db --escaped", "put '#b x\\ty\n")
    user.run("firn put --data tags --create '#c' 1")
    assert "--hex" in user.fail("firn scan --data tags | firn batch --data db --no-expiry")
    user.run("firn scan --data tags --hex | firn batch --data db --no-expiry --hex")
    user.check_database("db", put("a", "x\ty") | put("'#b", "x\ty") | put("#c", "1"))


@follows(*hints("cli/commands/batch.cc", "--at-once"))
@pytest.mark.parametrize("count, value_bytes", [(129, 1), (30, 100_000)])
def test_a_batch_beyond_the_limits_writes_nothing_until_it_is_split(user, count, value_bytes):
    user.serve_sample()
    keys, value = [f"k{number}" for number in range(count)], "v" * value_bytes
    lines = "".join(f"put {key} {value}\n" for key in keys)
    flag = re.search(r"--at-once \d+", user.fail("firn batch --etcd", lines))[0]
    user.check_cluster()
    user.run(f"firn batch --etcd {flag}", lines)
    user.check_cluster(etcd_changes={name: row for key in keys for name, row in put(key, value).items()})


@follows(*hints("cli/commands/batch.cc", "firn load"))
def test_a_copy_through_scan_is_refused_and_names_a_whole_one(user):
    user.serve_sample()
    user.serve("empty", host=2)
    for scan, batch in (("--json", "--json"), ("--raw", "--literal"), ("", "")):
        said = user.fail(f"firn scan {scan} | firn batch {batch} --endpoints new:7101")
        assert "when their keys expire" in said and user.run("firn count --endpoints new:7101") == "0\n"
    user.run(f"{quoted(said, 'firn dump')} --endpoints new:7101".replace("dump", "dump --no-etcd"))
    assert user.data("--no-etcd --endpoints new:7101") == user.sample.in_node


@follows(*hints("cli/store/store_command.cc", "--etcd"))
def test_a_delete_in_the_wrong_api_names_the_right_one(user):
    user.serve_sample()
    user.run("firn del /app/config --timeout 60")
    user.run("firn del /app/config --etcd")
    user.check_cluster(etcd_changes=gone("/app/config"))


@follows(*hints("cli/store/firn_feed.cc", "firn flush", "--keep-changes"))
def test_a_cluster_begins_to_keep_changes(user):
    user.serve_sample()
    user.run(quoted(user.fail("firn watch"), "firn flush"))
    revision = user.run("firn put a 1").split()[1]
    assert "put\ta\t1" in user.run(f"firn watch --from-revision {revision} --limit 1")
    user.check_cluster(put("a", "1"))


@follows(*hints("cli/store/directory_feed.cc", "firn flush", "--keep-changes"))
def test_a_directory_begins_to_keep_changes(user):
    user.copy("database", "db")
    user.run(quoted(user.fail("firn watch --data db"), "firn flush"))
    revision = user.run("firn put --data db a 1").split()[1]
    assert "put\ta\t1" in user.run(f"firn watch --data db --from-revision {revision} --limit 1")
    user.check_database("db", put("a", "1"))


@follows(*hints("cli/common/atomic_file.cc", "--force"), *hints("cli/common/path_kind.cc", "firn restore"),
         *hints("cli/transfer/byte_source.cc", "firn restore"), *hints("db/backup.cc", "firn restore"))
def test_a_backup_is_replaced_and_goes_to_the_command_that_reads_it(user):
    user.copy("database", "db")
    user.write("night.firn", "an older backup")
    user.fail("firn backup night.firn --data db")
    user.run("firn backup night.firn --data db --force")
    user.fail("firn scan --data night.firn")
    user.fail("firn load - --data other < night.firn")
    said = user.fail(f"{user.python} -c \"import firn; firn.restore('night.firn', 'other')\"")
    user.run(quoted(said, "firn restore").replace("FILE", "night.firn"))
    user.check_database("DIR")


@follows(*hints("cli/commands/serve.cc", "firn load"), *hints("cli/common/path_kind.cc", "firn load"))
def test_a_database_moves_to_a_node(user):
    user.copy("database", "db")
    copy = quoted(user.fail("firn serve --data db"), "firn dump")
    user.fail("firn repair db --to firn://127.0.0.1")
    user.serve("empty")
    user.run(copy.replace("ADDRESS", "firn://127.0.0.1"))
    assert user.data("--no-etcd") == user.sample.in_database


@follows(*hints("cli/common/command_line.cc", "firn load"))
def test_an_import_of_a_file_names_the_command_that_loads_it(user):
    user.copy("database", "db")
    user.run("firn dump keys.jsonl --data db")
    user.run(f"{quoted(user.fail('firn import keys.jsonl'), 'firn load')} keys.jsonl --data copy")
    user.check_database("copy")


@follows(*hints("db/bulk_load.cc", "firn load"), *hints("db/backup.cc", "firn load"),
         *hints("db/database.cc", "firn compact"))
def test_calls_that_a_cluster_lacks_name_commands(user):
    user.serve("empty")
    user.copy("database", "db")
    url = "firn://127.0.0.1?timeout=60s"
    for call in (f"firn.open('{url}').bulk_load()", f"firn.open('{url}').compact_range()",
                 f"firn.restore('db', '{url}')"):
        user.fail(f'{user.python} -c "import firn; {call}"')
    user.run("firn dump --data db | firn load -; firn compact")
    assert user.data("--no-etcd") == user.sample.in_database


@follows(*hints("cli/common/path_kind.cc", "firn import leveldb", "firn open"),
         *hints("db/directory/directory_lock.cc", "firn import leveldb"))
def test_a_leveldb_database_is_migrated(user):
    with contextlib.closing(plyvel.DB(str(user.folder / "db"), create_if_missing=True)) as old:
        old.put(b"a", b"1")
    user.fail(f"{user.python} -c \"import firn; firn.open('db')\"")
    user.run(f"{quoted(user.fail('firn put --data db b 2'), 'firn import')} db")
    user.run(f"{quoted(user.fail('firn recover db --to new --yes'), 'firn open')} db", "put b 2\n")
    assert user.data("--data db") == put("a", "1") | put("b", "2")


@follows(*hints("cli/common/path_kind.cc", "firn put"))
def test_a_write_to_a_nodes_store_goes_through_the_node(user):
    user.copy("node", "node")
    said = user.fail("firn open node/store-*", "put a 1\n")
    user.serve("node")
    user.run(f"{quoted(said, 'firn put')} a 1")
    user.check_cluster(put("a", "1"))


@follows(*hints("cli/common/error_report.cc", "firn repair"), *hints("db/open.cc", "firn repair", "--to"))
@pytest.mark.parametrize("lost", ["SUPER", "MANIFEST-*", "L0_002.sst"])
def test_a_database_that_has_lost_a_file_is_salvaged(user, lost):
    user.copy("database", "db")
    user.run(f"firn flush --data db; firn put --data db a 1; firn flush --data db; rm db/{lost}")
    said = user.fail("firn put --data db b 2") + user.fail("firn verify db")
    repair = user.attempt(quoted(said, "firn repair"))
    assert repair.returncode == (0 if lost == "SUPER" else 3)
    user.check_database("NEW", {} if lost.endswith(".sst") else put("a", "1"))


@follows(*hints("cli/commands/restore_backup.cc", "firn recover"), *hints("cli/commands/recover.cc", "--yes"),
         *hints("cli/common/new_cluster.cc", "firn serve", "--join", "--bootstrap"))
def test_a_nodes_directory_becomes_a_new_cluster(user):
    user.copy("node", "node")
    recover = f"{quoted(user.fail('firn restore node/store-* --data new'), 'firn recover')} node --to new"
    user.fail(recover)
    user.start(quoted(user.run(f"{recover} --yes"), "firn serve"))
    user.serve("second", "--join 127.0.0.1:7101 --bootstrap majority", host=2)
    user.check_cluster(flags="--node 127.0.0.2:7101")


@follows(*hints("db/directory/location.cc", "--keyspace"))
def test_a_path_below_a_database_leads_to_its_keyspace(user):
    user.copy("database", "db")
    user.run("firn backup --data db monday; firn put --data old --create k v")
    for command in ("put a 1 --create --data", "open --create", "load - --data", "node --data", "restore monday --data",
                    "repair old --to"):
        assert "open db and" in user.fail(f"firn {command} db/more", '{"key":"a","value":"1"}\n')
    user.run("test ! -e db/more && firn put a 1 --create --data db --keyspace more")
    user.run("mkdir db/own && firn put b 2 --create --data db/own")
    user.check_database("db", {("more", None): {}} | put("a", "1", keyspace="more"))


@follows(*hints("cli/commands/repair.cc", "firn recover", "--to"), *hints("db/directory/location.cc", "firn repair", "--to"))
def test_a_repair_of_a_nodes_store_leads_to_the_writes_of_its_log(user):
    node = user.serve_sample()
    user.run("firn put a 1")
    node.process.kill()
    node.process.wait()
    assert "the Raft log is not read" in user.run("firn verify node")
    for command in ("get a --data", "scan --data", "count --data", "keyspace list --data", "open --read-only",
                    "shell --read-only", "dump --data"):
        said = user.fail(f"firn {command} node/store-*", "get a\n")
        assert "only the Raft log has" in said
    repair = user.attempt(quoted(said, "firn repair").replace("NEW", "salvaged"))
    assert repair.returncode == 3 and "nothing is lost" not in repair.stdout
    user.run(f"{quoted(repair.stdout, 'firn recover')} --yes")
    user.serve("NEW")
    user.check_cluster(put("a", "1"))


@follows(*hints("cli/commands/serve.cc", "firn put", "firn serve", "--join", "--bootstrap"))
def test_the_banner_leads_to_a_larger_cluster(user):
    node = user.serve_sample()
    node.await_log("Ctrl-C")
    user.run(quoted(node.log(), "firn put"))
    second = user.launch(quoted(node.log(), "firn serve"))
    second.await_log("Ctrl-C")
    address = re.search(r"--endpoints (\S+)", second.log())[1]
    assert user.data(f"--no-etcd --node {address}") == user.sample.in_node | put("greeting", "hello")


@follows(*hints("cli/commands/cert.cc", "firn serve"))
def test_a_node_starts_with_new_certificates(user):
    user.copy("node", "firn-data")
    said = user.run("firn cert dev --nodes 1")
    user.start(quoted(said, "firn serve"), quoted(said, "firn status"))
    assert user.data("--no-etcd --tls-ca certs/ca.pem") == user.sample.in_node


@follows(*hints("cli/store/etcd_connection.cc", "firn user add", "firn user grant"),
         *hints("cli/commands/user.cc", "--no-password"))
def test_authentication_gets_its_first_users(user):
    user.serve_sample()
    user.fail("firn user add app", "\n")
    user.run("firn user add app --no-password")
    said = user.fail("firn auth enable")
    user.run(quoted(said, "firn user add"), "swordfish\n")
    user.run(f"{quoted(said, 'firn user grant')}; firn auth enable")
    user.check_cluster(flags="--token $(firn etcd token --user root <<< swordfish)")


@follows(*hints("cli/commands/undo.cc", "--keyspace", "--no-keyspaces", "--to"),
         *hints("cli/undo/prefix_undo.cc", "--overwrite", "--prefix"))
def test_an_undo_names_the_flags_that_revert_the_rest(user):
    user.archive_sample("db", "archive")
    undo = f"firn undo --data db --archive archive --to @{time.time():.6f}"
    with firn.open(user.folder / "db", archive=user.folder / "archive") as database:
        database.add("counter", 1)
        del database.keyspace("sessions", expire_after=60)["admin"]
    user.fail(f"{undo} --prefix ''")
    said = user.run(f"{undo} --prefix '' --no-keyspaces")
    moment = re.search(r"--to \S+", said)[0]
    user.run(f"firn undo --data db --archive archive {moment} --prefix '' --no-keyspaces --overwrite")
    user.run(f"{undo} --prefix '' --keyspace sessions")
    user.run(f"{undo} --keyspace sessions --prefix '' --overwrite")
    user.check_database("db")


@follows(*hints("server/archive_opener.cc", "firn restore", "--from"))
def test_an_empty_node_leads_to_the_data_in_its_archive(user):
    node = user.serve_sample("--archive archive")
    user.repeat("firn archive verify archive", node)
    node.stop()
    empty = user.serve("empty", "--archive archive")
    empty.await_log("firn restore")
    empty.stop()
    user.run(quoted(empty.log(), "firn restore").replace("URL", "archive"))
    user.serve("DIR")
    user.check_cluster()


@follows(*hints("cli/common/path_kind.cc", "firn etcd serve", "--data-dir"))
def test_a_directory_of_etcd_goes_to_the_command_that_serves_it(user):
    etcd = "--etcd-endpoint 127.0.0.1:2379"
    node = user.serve_sample()
    user.run("firn dump keys.jsonl --etcd")
    node.stop()
    old = user.start("firn etcd serve --data-dir m1", f"firn load keys.jsonl {etcd}")
    old.stop()
    user.start(f"{quoted(user.fail('firn serve --data m1'), 'firn etcd serve')} m1", f"firn count {etcd}")
    assert user.data(etcd) == ETCD_KEYS


@needs_etcd
@follows(*hints("cluster/takeover/etcd_directory.cc", "firn restore", "--skip-hash-check"),
         *hints("cli/commands/restore_etcd_snapshot.cc", "--skip-hash-check"))
def test_etcds_database_is_taken_without_its_log(user):
    etcd = "--etcd-endpoint 127.0.0.1:2379"
    node = user.serve_sample()
    user.run("firn dump keys.jsonl --etcd")
    node.stop()
    user.start("etcd --data-dir m1", f"firn load keys.jsonl {etcd}").stop()
    user.run("rm -r m1/member/wal")
    restore = quoted(user.fail("firn etcd serve --data-dir m1"), "firn restore")
    assert "has no checksum" in user.fail(restore.replace("--skip-hash-check", ""))
    user.run(restore)
    user.start("firn etcd serve --data-dir NEW", f"firn count {etcd}")
    assert user.data(etcd) == ETCD_KEYS
