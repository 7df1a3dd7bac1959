# SPDX-License-Identifier: Apache-2.0
"""Runs the pages in docs/library, except those for Python and Node.js, and the C++ recipes.

from_source_test.py follows the sections that build Firn."""
import pathlib
import re
import shutil

import firn
from mixed_sample import sample_in, write_sample
from pages import DOCS, Shell, sections
from programs import blocks, get, save_files

CPP, ROCKSDB, LEVELDB, READERS, CLUSTER, REPAIR = (
    f"library/{name}.md"
    for name in ("cpp", "from-rocksdb", "from-leveldb", "readers", "cluster", "repair"))
RECIPES = "reference/cpp-recipes.md"
ROCKSDB_BLOG = pathlib.Path(__file__).parent / "testdata/rocksdb_blog"
COMPACTING_PROGRAM = """#include <stdexcept>
#include "rocks_blog.h"
int main() {
  RocksBlog blog("blog.rocksdb", /*create=*/false);
  auto& [db, families] = blog;
  %s
}
"""
ALICE = "user:1 is Alice\n"
VISITS = 60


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


def test_ported_rocksdb_program_prints_the_same_on_new_and_copied_data(installed: Shell) -> None:
    save_files(ROCKSDB, installed.directory)
    shutil.copytree(ROCKSDB_BLOG, installed.directory, dirs_exist_ok=True)
    compaction, = (code for code in blocks(ROCKSDB) if "CompactRangeOptions" in code)
    (installed.directory / "compact.cc").write_text(COMPACTING_PROGRAM % compaction)
    first_run = installed.run("g++ -std=c++20 before.cc -o before -lrocksdb\n"
                              "g++ -std=c++20 compact.cc -o compact -lrocksdb\n"
                              "./before blog.rocksdb post:1; ./compact")
    assert first_run == "post:1 published c++,storage 21\n"
    assert installed.follow(ROCKSDB, "Copy the data").endswith("3 keys are in blog.firn\n")
    ported = installed.follow(ROCKSDB, "Port the program")
    assert ported in blocks(ROCKSDB)
    assert ported == installed.run("./before blog.rocksdb post:2")
    assert installed.run("./after trial.firn post:1") == first_run


def test_leveldb_program_keeps_its_data_and_rolls_back(installed: Shell) -> None:
    save_files(LEVELDB, installed.directory)
    assert re.findall(r"(?m)^run (\d+)$", installed.follow(LEVELDB)) == ["1", "2", "2"]
    assert installed.run("echo 'get runs' | firn open data.firn --read-only") == "2\n"


def test_workers_read_a_live_database_without_a_server(python: Shell) -> None:
    save_files(READERS, python.directory)
    assert python.follow(READERS) == "price 10\nprice 12\nb'12'\n"
    with firn.open(python.directory / "shop.db") as writer:
        for price in range(VISITS):
            writer["price"] = str(price)
            if price % 10 == 0:
                writer.compact_range()
            assert get(8003, "/?fresh") == f"price {price}\n"
    log = python.run("kill $!; wait $!; cat shop.log")
    assert "Booting worker" in log and "Traceback" not in log


def test_a_program_moves_from_a_directory_to_a_cluster(python: Shell) -> None:
    save_files(CLUSTER, python.directory)
    write_sample(python.directory / "app.db")
    said = python.follow(CLUSTER, "Move a program")
    python.await_success("grep -qw serving node.log")
    said += python.follow(CLUSTER, "Copy the data and open the URL")
    assert re.findall(r"visit \d", said) == ["visit 1", "visit 2"]
    assert sample_in(python.run("firn dump")) == sample_in(python.run("firn dump --data app.db"))


def test_verify_finds_a_damaged_table_and_repair_keeps_the_rest(shell: Shell) -> None:
    with firn.open(shell.directory / "app.db", compression="none") as database:
        for number in range(5000):
            database[f"k{number:04}"] = f"value {number} " * 8
        database.flush()
    shell.follow(REPAIR, "Check for corruption")
    table, = (shell.directory / "app.db").glob("*.sst")
    with table.open("r+b") as file:
        file.seek(table.stat().st_size // 2)
        file.write(b"damage")

    def follow_failing(heading: str) -> str:
        return shell.run(f'{sections(REPAIR)[heading].strip()} || echo "exit code $?"')

    found = follow_failing("Check for corruption")
    assert table.name in found and "exit code" in found
    report = follow_failing("Repair a corrupt database")
    assert f"lost: {table.name}" in report and report.endswith("exit code 3\n")
    with firn.open(shell.directory / "repaired.db") as repaired:
        assert 4500 < len(list(repaired.keys())) < 5000


def test_compaction_prints_what_the_page_shows(shell: Shell) -> None:
    assert shell.follow(REPAIR, "Free the space of deleted keys") in blocks(REPAIR)
