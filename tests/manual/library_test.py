# SPDX-License-Identifier: Apache-2.0
"""Runs the pages in docs/library, except those for Python and Node.js.

from_source_test.py follows the sections that build Firn."""
import re

import firn
from mixed_sample import sample_in, write_sample
from pages import DOCS, Shell
from programs import blocks, get, save_files

CPP, RECIPES, ROCKSDB, LEVELDB, READERS = (
    f"library/{name}.md" for name in ("cpp", "recipes", "from-rocksdb", "from-leveldb", "readers"))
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
    said = installed.follow(ROCKSDB)
    assert said.startswith(2 * "post:1 published c++,storage 21\n")
    assert said.endswith("3 keys are in blog.firn\n")
    assert installed.run("cat after.txt") == ("post:1 published c++,storage 42\n"
                                              "post:2 published c++,storage none\n")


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
    save_files("library/cluster.md", python.directory)
    write_sample(python.directory / "app.db")
    assert re.findall(r"visit \d", python.follow("library/cluster.md")) == ["visit 1", "visit 2"]
    assert sample_in(python.run("firn dump")) == sample_in(python.run("firn dump --data app.db"))
