# SPDX-License-Identifier: Apache-2.0
"""Points every command that takes a path at every kind of path that is not meant for it. The command
must say what it found, and change neither contents nor modes nor times."""
import concurrent.futures
import ctypes
import os
import pathlib
import shutil

import pytest

from program import run, try_run
from servers import FirnWithStubs

PORTS = "--listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 --http-listen="
# Each command, and the kinds that it is meant for. NEW is a path that does not exist.
COMMANDS = {
    f"serve --data PATH {PORTS}": {"node", "empty"},
    f"serve --data PATH {PORTS} --join 127.0.0.1:1": {"node", "empty"},
    "etcd serve --data-dir PATH --listen-client-urls http://127.0.0.1:0 "
    "--listen-peer-urls http://127.0.0.1:0": {"node", "empty", "site", "checkpoints",
                                              "lookalike"},
    "node --data PATH": {"database", "empty"},
    "open PATH": {"database"},
    "open PATH --read-only": {"database"},
    "open PATH --create": {"database", "empty"},
    "get k --data PATH": {"database"},
    "keyspace drop a --yes --data PATH": {"database"},
    "du --data PATH": {"database"},
    "compact --data PATH": {"database"},
    "backup NEW --data PATH": {"database"},
    "stats --data PATH": {"database", "node"},
    "del --prefix k --data PATH": {"database"},
    "put k v --data PATH --create": {"database", "empty"},
    "load - --data PATH": {"database", "empty"},
    "dump NEW --data PATH": {"database"},
    "verify PATH": {"database", "node"},
    "levels PATH --html NEW": {"database", "node"},
    "repair PATH --to NEW": {"database"},
    "repair database --to PATH": {"empty"},
    "recover PATH --to NEW --yes": {"node"},
    "recover node --to PATH --yes": {"empty"},
    "restore backup --data PATH": {"empty"},
    "import leveldb PATH": {"leveldb", "leveldb-without-current"},
    "import leveldb PATH --to NEW": {"leveldb"},
    "import leveldb leveldb --to PATH": {"empty"},
    "import rocksdb PATH --to NEW": {"rocksdb"},
    "import rocksdb rocksdb --to PATH": {"empty"},
    "demo --data PATH --seconds 0.1": {"empty"},
}
# Each kind, and what an error calls it.
KINDS = {"database": "database", "node": "node", "backup": "backup file", "backups": "backups",
         "leveldb": "LevelDB", "leveldb-without-current": "", "rocksdb": "RocksDB", "etcd": "etcd",
         "empty": "empty", "site": "file", "checkpoints": "file", "lookalike": "file"}


def write(path, content="mine"):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content)


def create_with(engine, path):
    """Leaves one key in the log of a database of the real LevelDB or RocksDB."""
    library = ctypes.CDLL(f"lib{engine}.so")

    def call(name, *arguments):
        function = getattr(library, f"{engine}_{name}")
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*arguments))
    options, error, one = call("options_create"), ctypes.c_char_p(), ctypes.c_size_t(1)
    call("options_set_create_if_missing", options, 1)
    database = call("open", options, bytes(path), ctypes.byref(error))
    call("put", database, call("writeoptions_create"), b"k", one, b"v", one, ctypes.byref(error))
    call("close", database)
    assert error.value is None


def state_of(root):
    return {path: (status.st_mode, status.st_mtime_ns, status.st_ctime_ns,
                   path.is_file() and path.read_bytes())
            for path in (root, *root.rglob("*")) for status in [path.stat()]}


@pytest.fixture(name="root", scope="module")
def _root(tmp_path_factory):
    root = tmp_path_factory.mktemp("kinds")
    with FirnWithStubs(root, "--log-segment", "1MiB") as server:
        server.put(b"k", b"v")
        endpoint = server.addresses["client"]
        run("backup", root / "backup", "--endpoints", endpoint)
        assert server.stop() == 0
    (root / "data").rename(root / "node")
    run("open", root / "database", "--create", given="put k v\nflush\n")
    shutil.copytree(root / "database", root / "backups/000001")
    for engine in ("leveldb", "rocksdb"):
        create_with(engine, root / engine)
    shutil.copytree(root / "leveldb", root / "leveldb-without-current",
                    ignore=shutil.ignore_patterns("CURRENT"))
    for name in ("etcd/member/snap/db", "etcd/member/wal/0000000000000000-0000000000000000.wal",
                 "site/pages/index.html", "site/20240101.log", "checkpoints/checkpoint-500/weights",
                 "checkpoints/store-1/prices", "checkpoints/raft/notes", "lookalike/IDENTITY",
                 "lookalike/SUPER", "lookalike/RECOVERED", "lookalike/JOIN"):
        write(root / name)
    (root / "empty").mkdir()
    return root


@pytest.mark.parametrize("kind", KINDS)
def test_commands_refuse_it_and_change_nothing(root, kind):
    commands = [command for command, meant in COMMANDS.items() if kind not in meant]
    before = state_of(root)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        runs = pool.map(lambda command: try_run(*command.replace("PATH", kind).split(), cwd=root),
                        commands)
    for command, done in zip(commands, runs):
        assert done.returncode in (1, 2) and done.stdout == "", (command, done.stderr)
        said = done.stderr.replace(kind + "/", "").replace(kind + ":", "")
        assert KINDS[kind] in said or "must be outside" in said, (command, said)
        assert "corrupt" not in said, (command, said)
        assert kind == "node" or "delete" not in said, (command, said)
    assert state_of(root) == before


def test_files_of_other_products_are_not_called_corrupt_or_added_to(root):
    before = state_of(root)
    for words in (["inspect", "manifest", next((root / "rocksdb").glob("MANIFEST-*"))],
                  ["cert", "dev", "--directory", root / "rocksdb"]):
        assert "is a RocksDB database" in try_run(*words).stderr
    assert "not a page" in try_run("levels", "database", "--html", "backup", cwd=root).stderr
    assert state_of(root) == before


def test_a_stopped_nodes_tables_are_read_but_not_its_keys(root):
    before = state_of(root)
    assert try_run("verify", "node", cwd=root).stdout.startswith("node/store-1: ok")
    assert "LEVEL" in try_run("levels", "node", cwd=root).stdout
    said = try_run("open", "node", "--read-only", cwd=root, given="get k").stderr
    assert "--endpoints" in said and "no database found" not in said
    assert state_of(root) == before


def test_a_damaged_node_is_not_advised_to_go_back_to_a_copy(root, tmp_path):
    shutil.copytree(root / "node", tmp_path / "node")
    table = next((tmp_path / "node").glob("store-1/*.sst"))
    table.write_bytes(b"?" + table.read_bytes()[1:])
    assert "firn remove-member" in try_run("verify", tmp_path / "node").stderr


def test_an_import_only_reads_its_source(root, tmp_path):
    before = state_of(root)
    run("import", "leveldb", root / "leveldb", "--to", tmp_path / "new")
    assert state_of(root) == before
    assert try_run("open", tmp_path / "new", given="get k").stdout == "v\n"


def test_an_import_in_place_deletes_only_its_own_leftovers(root, tmp_path):
    shutil.copytree(root / "leveldb", tmp_path / "db")
    write(tmp_path / "db/settings.ini")
    write(tmp_path / "db.importing/notes")
    before = state_of(tmp_path)
    assert "notes: unexpected file" in try_run("import", "leveldb", tmp_path / "db").stderr
    assert state_of(tmp_path) == before
    shutil.rmtree(tmp_path / "db.importing")
    shutil.copytree(root / "database", tmp_path / "db.importing")
    said = try_run("import", "leveldb", tmp_path / "db").stdout
    assert "settings.ini" in said and "delete" not in said.replace(str(tmp_path), "")


def test_a_node_leaves_hidden_files_alone(tmp_path):
    hidden = pathlib.Path(tmp_path, "data/.git")
    write(hidden / "config")
    os.chmod(hidden / "config", 0o644)
    before = state_of(hidden)
    with FirnWithStubs(tmp_path) as server:
        assert server.stop() == 0
    assert state_of(hidden) == before
