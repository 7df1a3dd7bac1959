# SPDX-License-Identifier: Apache-2.0
"""The library's archive and Debian's packages. The lane `systems` tests those in depth."""
import shutil

import node_url
import rows
from bare_debian import DEBIAN_12
from clone import ROOT
from pages import sections
from released import User

CONSUMER = ROOT / "tests/install/consumer"
CLIENT = "gcc main.c $(pkg-config --cflags --libs firn-client); ./a.out"


def test_a_program_links_the_unpacked_libraries(system):
    user = User(system, "g++", "pkg-config", "libcurl4", "libexpat1", "libnghttp2-14")
    shutil.copytree(CONSUMER, user.folder, dirs_exist_ok=True)

    def shell(commands):
        return user.shell(sections("install.md")["C and C++"] + commands)

    shell("g++ -std=c++20 rows.cc -o rows $(pkg-config --cflags --libs firn)")
    rows.check_stores_and_reads(shell, "./rows", user.folder)
    assert shell("g++ -std=c++20 bucket.cc $(pkg-config --cflags --libs firn-s3); ./a.out") == (
        "s3://bucket/app\n")
    with node_url.expecting_put() as url:
        shell(f"{CLIENT} {url}")


def test_debians_packages_install(bare, tmp_path):
    user = User(bare(DEBIAN_12).copy(tmp_path / "system"), "ca-certificates", "g++", "pkg-config")
    shutil.copy(CONSUMER / "main.c", user.folder)
    user.system.install(*(f"/project/release/{file.name}" for file in user.folder.glob("release/*.deb")))
    assert user.shell("firn put --data db --create k hello; firn get --data db k").endswith("hello\n")
    with node_url.expecting_put() as url:
        user.shell(f"{CLIENT} {url}")
