# SPDX-License-Identifier: Apache-2.0
"""Runs the pages in docs/library, and those whose examples also work on a server.

They use the unsanitized build in FIRN_BUILD, or the Node.js package in FIRN_NODE_PACKAGE with the
sanitizer runtime FIRN_PRELOAD. from_source_test.py follows the sections that build Firn."""
import concurrent.futures
import contextlib
import http.client
import os
import pathlib
import re
import shlex
import shutil
from collections.abc import Iterator

import plyvel
import pytest

import firn
from mixed_sample import DAY, Lifetime, contents, sample_in, write_sample
from pages import DOCS, HEADING_OR_BLOCK, Shell, archive_headings, sections

CPP, RECIPES, ROCKSDB, LEVELDB, PYTHON, NODEJS = (
    f"library/{name}.md"
    for name in ("cpp", "recipes", "from-rocksdb", "from-leveldb", "python", "nodejs"))
READERS = "library/readers.md"
FILE_NAME = re.compile(r"(?://|#) ([\w/]+\.\w+)\n")
ALICE = "user:1 is Alice\n"
VISITS = 60
NAIVE_APPLICATION = """
import firn

database = firn.open("naive.db")

def app(environ, start_response):
    database.add("visits", 1)
    start_response("200 OK", [])
    return [database["visits"]]
"""

on_directory_and_server = pytest.mark.parametrize("on_server", [False, True])


def blocks(page: str) -> list[str]:
    return [code for _, _, code in HEADING_OR_BLOCK.findall((DOCS / page).read_text()) if code]


def save_files(page: str, directory: pathlib.Path) -> None:
    """Saves the blocks whose first line names a file."""
    for code in blocks(page):
        if name := FILE_NAME.match(code):
            (directory / name[1]).parent.mkdir(exist_ok=True)
            (directory / name[1]).write_text(code)


@pytest.fixture(name="shell")
def _shell(tmp_path: pathlib.Path) -> Iterator[Shell]:
    with Shell(tmp_path, pathlib.Path("/usr/bin")) as shell:
        yield shell


@pytest.fixture(name="installed")
def _installed(shell: Shell) -> Shell:
    """A shell in which the libraries of FIRN_BUILD are installed."""
    for component in ("library", "s3", "client", "development", "leveldb"):
        shell.run(f"cmake --install {shlex.quote(os.environ['FIRN_BUILD'])} --prefix ~/.local"
                  f" --component {component}")
    shell.follow(CPP, "Set the search paths")
    return shell


@pytest.fixture(name="web")
def _web(shell: Shell) -> Shell:
    """A shell with the Python package and the page's applications."""
    save_files(PYTHON, shell.directory)
    path = shlex.quote(os.environ["PYTHONPATH"])
    shell.run(f"export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH={path}")
    return shell


def check_linking(shell: Shell) -> None:
    assert shell.follow(CPP, "Build a C++ program").endswith(2 * ALICE)
    assert shell.follow(CPP, "Build without CMake") == ALICE
    assert shell.follow(CPP, "Use the C API") == 2 * "user:2 is Bob\n"
    assert "libfirn" not in shell.run("readelf -d build/app hello_static")
    soname, = re.findall(r"\[(libfirn.*)\]", shell.run("readelf -d build/app_shared"))
    assert f"`{soname}`" in (DOCS / CPP).read_text()


def test_cpp_and_c_programs_link_both_libraries(installed: Shell) -> None:
    save_files(CPP, installed.directory)
    check_linking(installed)
    output = installed.run("sed -i 's/app CXX/hello C CXX/; s/app.cc/hello.c/' CMakeLists.txt\n"
                           "cmake --build build; build/app; build/app_shared")
    assert output.endswith(2 * "user:2 is Bob\n")


def test_recipes_print_what_their_comments_say(installed: Shell) -> None:
    program, *recipes = blocks(RECIPES)
    body = "".join(f"{{\n{recipe}}}\n" for recipe in recipes)
    (installed.directory / "all.cc").write_text(program.replace("// The recipe goes here.", body))
    output = installed.run("g++ -std=c++20 -Wall -Wextra -Werror all.cc -o all"
                           " $(pkg-config --cflags --libs firn); ./all")
    assert output and output.splitlines() == re.findall(r"// Prints: (.*)", body)
    assert not (installed.directory / "cache").exists()


def test_own_object_store_links_the_library_for_buckets(installed: Shell) -> None:
    save_files("object-stores.md", installed.directory)
    assert installed.follow("object-stores.md") == "notes/1 has 6 bytes\n"


def test_ported_rocksdb_program_prints_the_same_on_new_and_copied_data(installed: Shell) -> None:
    save_files(ROCKSDB, installed.directory)
    said = installed.follow(ROCKSDB)
    assert said.startswith(2 * "post:1 published c++,storage 21\n")
    assert said.endswith("3 keys are in blog.firn\n")
    assert installed.run("cat after.txt") == ("post:1 published c++,storage 42\n"
                                              "post:2 published c++,storage none\n")


def test_leveldb_program_keeps_its_data_and_rolls_back(installed: Shell) -> None:
    save_files(LEVELDB, installed.directory)
    assert re.findall(r"(?m)^run (\d+)$", installed.follow(LEVELDB)) == ["1", "2", "2"]
    assert installed.run("echo 'get runs' | firn open data.firn --read-only") == "2\n"


def get(port: int, path: str = "/") -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as server:
        server.request("GET", path)
        return server.getresponse().read().decode()


def check_concurrent_visits(port: int) -> None:
    """Each visit after the first gets its own number."""
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = set(pool.map(get, [port] * (VISITS - 1)))
    assert answers == {f"visit {number}\n" for number in range(2, VISITS + 1)}


def wait_for_log(shell: Shell, log: str, text: str, count: int) -> None:
    shell.await_success(f"[[ $(grep -c '{text}' {log}) -ge {count} ]]")


def test_first_python_example_prints_its_key(web: Shell) -> None:
    assert web.follow(PYTHON, "Embed Firn in Python") == "b'user:1' b'Alice'\n"


def test_second_worker_gets_busy(web: Shell) -> None:
    (web.directory / "naive.py").write_text(NAIVE_APPLICATION)
    assert re.search(r"Busy: .*naive.db", web.run("! gunicorn --workers 2 naive:app"))


def test_preloaded_database_is_closed_in_workers(web: Shell) -> None:
    (web.directory / "naive.py").write_text(NAIVE_APPLICATION)
    web.run("touch naive.log; gunicorn --workers 2 --preload naive:app &>>naive.log &")
    wait_for_log(web, "naive.log", "Booting worker", 2)
    assert "Internal Server Error" in get(8000)
    assert re.search(r"Closed: .*belongs to the parent", web.run("cat naive.log"))


def test_threaded_worker_counts_every_visit_and_survives_a_reload(web: Shell) -> None:
    assert web.follow(PYTHON, "One worker with threads") == "visit 1\n"
    check_concurrent_visits(8000)
    reader = "import firn; firn.open('visits.db', read_only=True)"
    assert "Busy" in web.run(f'! python3 -c "{reader}"')
    web.run("kill -HUP $!")
    wait_for_log(web, "threaded.log", "Worker exiting", 1)
    assert get(8000) == f"visit {VISITS + 1}\n"


def test_workers_count_every_visit_through_a_server(web: Shell) -> None:
    assert web.follow(PYTHON, "Several workers and a server") == "visit 1\n"
    check_concurrent_visits(8001)
    assert web.run("firn get visits") == f"{VISITS}\n"
    log = web.run("kill $!; wait $!; cat shared.log")
    assert log.count("Booting worker") == 4 and "Traceback" not in log


def test_read_only_workers_switch_to_a_new_checkpoint(web: Shell) -> None:
    assert web.follow(PYTHON, "Several read-only workers") == "price 10\n"
    web.follow(PYTHON, "Publish new data")
    wait_for_log(web, "readers.log", "Worker exiting", 4)
    web.run("rm -r catalog-1")
    assert {get(8002) for _ in range(VISITS)} == {"price 12\n"}


@pytest.mark.parametrize("name", ["setup", "restore", "local-limit"])
def test_archive_pages_print_what_their_comments_say(web: Shell, name: str) -> None:
    page = f"archive/{name}.md"
    save_files(page, web.directory)
    promised = re.findall(r"(?m)^(?:python3|firn) .*    # (.*)", (DOCS / page).read_text())
    said = web.follow(page, *archive_headings(page, embedded=True))
    assert promised and set(promised) <= set(said.splitlines())


def test_the_program_that_undoes_a_delete_keeps_lifetimes(web: Shell) -> None:
    save_files("archive/restore.md", web.directory)
    with firn.open(web.directory / "users.db", archive=web.directory / "bucket/users") as database:
        database.sync_archive()
        database["user:1"] = "Alice"
        database.add("user:2", 5, expire_after=DAY)
        database.delete_range("user:", "user;")
    web.run("python3 undo.py")
    assert contents(web.run("firn dump --data users.db")) == {
        ("", b"user:1"): (b"Alice", 0), ("", b"user:2"): (b"5", Lifetime(DAY))}


def test_workers_read_a_live_database_without_a_server(web: Shell) -> None:
    save_files(READERS, web.directory)
    assert web.follow(READERS) == "price 10\nprice 12\nb'12'\n"
    with firn.open(web.directory / "shop.db") as writer:
        for price in range(VISITS):
            writer["price"] = str(price)
            if price % 10 == 0:
                writer.compact_range()
            assert get(8003, "/?fresh") == f"price {price}\n"
    log = web.run("kill $!; wait $!; cat shop.log")
    assert "Booting worker" in log and "Traceback" not in log


def check_nodejs(shell: Shell) -> None:
    assert shell.follow(NODEJS, "Store and read data") == "alice@example.com is Alice\n"
    assert shell.follow(NODEJS, "Keyspaces and expiry") == "accounts\n"
    assert (shell.follow(NODEJS, "Counters, tuple keys, bulk loads and changes") ==
            "4,7\nadd stock false\nappend log true\n")
    assert shell.follow(NODEJS, "Transactions") == "FIRN_CONFLICT\n35\n"
    assert shell.follow(NODEJS, "Backups and read-only") == "LEVEL_READONLY\n" * 2
    assert shell.follow(NODEJS, "Unknown options").startswith("The option 'ttl' has no effect")
    assert shell.follow(NODEJS, "Several processes") == "LEVEL_LOCKED\nhello\n"
    old = plyvel.DB(str(shell.directory / "data"), create_if_missing=True)
    old.put(b"!users!2", b"Bob")
    old.close()
    assert shell.follow(NODEJS, "Migrate from level or classic-level").endswith("\nBob\n")


def test_nodejs_programs_store_lock_and_migrate(shell: Shell) -> None:
    save_files(NODEJS, shell.directory)
    (shell.directory / "node_modules").mkdir()
    (shell.directory / "node_modules/firn-level").symlink_to(os.environ["FIRN_NODE_PACKAGE"])
    preload = shlex.quote(os.environ.get("FIRN_PRELOAD", ""))
    shell.run(f'node() {{ LD_PRELOAD={preload} ASAN_OPTIONS=detect_leaks=0 command node "$@"; }}')
    check_nodejs(shell)


def test_a_program_moves_from_a_directory_to_a_cluster(web: Shell) -> None:
    save_files("library/cluster.md", web.directory)
    write_sample(web.directory / "app.db")
    assert re.findall(r"visit \d", web.follow("library/cluster.md")) == ["visit 1", "visit 2"]
    assert sample_in(web.run("firn dump")) == sample_in(web.run("firn dump --data app.db"))


def serve(shell: Shell, data: str) -> None:
    shell.run(f"firn serve --data {data} --ready-file {data}.ready &>{data}.log &")
    shell.await_success(f"[ -e {data}.ready ]")


def choose_database(shell: Shell, page: str, on_server: bool) -> list[str]:
    """Runs one of the alternatives in the page's first block. Returns the remaining commands."""
    choice, *remaining = sections(page).values()
    directory, server = choice.split("# or: ")
    if on_server:
        serve(shell, "node")
    shell.run(server if on_server else directory)
    return remaining


@pytest.mark.parametrize("page", ["transactions.md", "keyspaces.md", "changes.md"])
@on_directory_and_server
def test_task_pages_print_what_their_comments_say(web: Shell, page: str, on_server: bool) -> None:
    save_files(page, web.directory)
    # keys_test.py runs the examples of `firn watch`.
    programs = [commands for commands in choose_database(web, page, on_server)
                if "firn watch" not in commands]
    assert programs
    for commands in programs:
        assert web.run(commands).splitlines() == re.findall(r"    # (.*)", commands)
    assert any(web.directory.glob("*.db")) != on_server


def check_backup(shell: Shell, on_server: bool, data: str, *headings: str) -> None:
    """Follows these sections of the page, or all, which restore the sample to `data`."""
    commands = choose_database(shell, "backup.md", on_server)
    write_sample("firn://127.0.0.1?timeout=60s" if on_server else shell.directory / "users.db")
    before = contents(shell.run("firn dump $db"))
    shell.run("".join(map(sections("backup.md").__getitem__, headings) if headings else commands))
    if on_server:
        shell.run("kill $!; wait $!")
        serve(shell, data)
    restored = contents(shell.run("firn dump" if on_server else f"firn dump --data {data}"))
    assert restored == {**before, ("users", None): {}, ("users", b"1"): (b"Alice", 0)}


@on_directory_and_server
def test_backup_restores_the_keys(shell: Shell, on_server: bool) -> None:
    check_backup(shell, on_server, "restored", "Take a backup", "Restore a backup")


@pytest.mark.skipif(not all(map(shutil.which, ("age", "zstd"))), reason="needs age and zstd")
@on_directory_and_server
def test_encrypted_backup_restores_the_keys(shell: Shell, on_server: bool) -> None:
    check_backup(shell, on_server, "decrypted")
