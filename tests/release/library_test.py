# SPDX-License-Identifier: Apache-2.0
"""The library's archive and Debian's packages. The lane `systems` tests those in depth."""
import shutil

import install_page
import node_url
import rows
import toolchains
from bare_debian import DEBIAN_12
from clone import ROOT
from pages import sections
from released import User

CONSUMER = ROOT / "tests/install/consumer"
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(app C CXX)
find_package(Firn CONFIG REQUIRED)
add_executable(app {source})
target_link_libraries(app PRIVATE {target})
"""


def shell(user, commands):
    return user.shell(sections("install.md")["C and C++"] + commands)


def check_directory(user):
    rows.check_stores_and_reads(lambda commands: shell(user, commands), "./app", user.folder)
    shutil.rmtree(user.folder / "rows.db")


def check_cluster(user):
    with node_url.expecting_put() as url:
        shell(user, f"./app {url}")


def check_bucket(user):
    assert shell(user, "./app") == "s3://bucket/app\n"


def link_with_cmake(user, source, target):
    (user.folder / "CMakeLists.txt").write_text(PROJECT.format(source=source, target=target), "utf-8")
    shell(user, "rm app; cmake .; make")


def test_programs_link_the_unpacked_libraries_in_each_way_of_the_manual(system):
    """Packages come as late as possible, or they would hide one that a row lacks."""
    programs = [(install_page.library("directories"), "rows.cc", check_directory),
                (install_page.library("also clusters"), "main.c", check_cluster),
                (install_page.library("also buckets and encryption"), "bucket.cc", check_bucket)]
    user = User(system, "g++", "pkg-config")
    shutil.copytree(CONSUMER, user.folder, dirs_exist_ok=True)
    for library, source, check in programs:
        system.install(*library.run_time_packages.split())
        compiler = "gcc" if source.endswith(".c") else "g++ -std=c++20"
        shell(user, f"{compiler} {source} -o app $(pkg-config --cflags --libs {library.pkg_config})")
        check(user)
    system.install("make")
    toolchains.add_cmake(system)
    for library, source, check in programs:
        link_with_cmake(user, source, library.shared_target)
        check(user)
    for library, source, check in programs:
        system.install(*library.static_packages.split())
        link_with_cmake(user, source, library.static_target)
        assert "libfirn" not in user.shell("readelf -d app")
        check(user)


def test_debians_packages_install(bare, tmp_path):
    user = User(bare(DEBIAN_12).copy(tmp_path / "system"), "ca-certificates", "g++", "pkg-config")
    shutil.copy(CONSUMER / "main.c", user.folder)
    user.system.install(*(f"/project/release/{file.name}" for file in user.folder.glob("release/*.deb")))
    assert user.shell("firn put --data db --create k hello; firn get --data db k").endswith("hello")
    with node_url.expecting_put() as url:
        user.shell(f"gcc main.c $(pkg-config --cflags --libs firn-client); ./a.out {url}")
