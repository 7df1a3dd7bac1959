# SPDX-License-Identifier: Apache-2.0
"""Follows each language's page on a minimal Debian 12 that has only the toolchains and packages which
the page names, and ccache for share_objects.sh."""
import os
import re
import shutil

import pytest

import install_page
import rows
import rust_project
import toolchains
from bare_debian import BareDebian, Unavailable, run
from clone import ROOT, clean_clone

SHARING = ("CXX", "CMAKE_CXX_COMPILER_LAUNCHER", "CMAKE_CXX_LINKER_LAUNCHER", "FIRN_SHARED_OBJECTS")
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"


class Newcomer:
    """Works in /srv, beside a clean clone."""

    def __init__(self, system, page, packages):
        self.system, self.home = system, system.root / "srv"
        self.text = (ROOT / f"docs/library/{page}.md").read_text("utf-8")
        clean_clone(self.home / "firn-source")
        shutil.copytree(rows.PROGRAMS, self.home, dirs_exist_ok=True)
        system.install("ccache", *packages)
        (system.root / CERTIFICATES[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(CERTIFICATES, system.root / CERTIFICATES[1:])  # The host may reach registries by a proxy.

    def run(self, commands):
        environment = {name: os.environ[name] for name in SHARING}
        environment |= {"CCACHE_DIR": run("ccache", "--get-config=cache_dir").strip(),
                        "CCACHE_COMPILERCHECK": "%compiler% --version",  # Its file is new in each system.
                        "PIP_CERT": CERTIFICATES, "NODE_EXTRA_CA_CERTS": CERTIFICATES}
        folders = [environment["CCACHE_DIR"], environment["FIRN_SHARED_OBJECTS"]]
        for folder in folders:
            os.makedirs(folder, exist_ok=True)
        return self.system.run("bash", "-ec", commands, environment=environment, options=[
            "--chdir=/srv", f"--bind-ro={environment['CMAKE_CXX_COMPILER_LAUNCHER']}",
            *(f"--bind={folder}" for folder in folders)])

    def commands(self, heading):
        return re.search(rf"(?s)\n## {heading}\n.*?```sh\n(.*?)```", self.text)[1]

    def check(self, command):
        rows.check_stores_and_reads(self.run, command, self.home)


@pytest.fixture(name="bare", scope="module")
def _bare(tmp_path_factory):
    try:
        system = BareDebian.make(tmp_path_factory.mktemp("bare") / "system")
    except Unavailable as why:
        pytest.skip(str(why))
    system.run("apt-get", "update")
    yield system
    shutil.rmtree(system.root)


@pytest.fixture(name="system")
def _system(bare, tmp_path):
    yield bare.copy(tmp_path / "newcomer")
    shutil.rmtree(tmp_path / "newcomer")


def builder(system, page):
    """Returns a newcomer who has what docs/install.md names for every build."""
    toolchains.add_gcc(system)
    toolchains.add_cmake(system)
    return Newcomer(system, page, install_page.packages("every build"))


def test_cpp(system):
    user = builder(system, "cpp")
    paths = user.commands("Set the search paths")
    user.run(f"{user.commands('Install the library')}{paths}"
             "g++ -std=c++20 rows.cc -o rows $(pkg-config --cflags --libs firn)")
    user.check("LD_LIBRARY_PATH=~/.local/lib ./rows")


def add_feature(system, packages, option):
    """Installs the library with a feature, for which CMake must first ask for exactly these packages."""
    user = builder(system, "cpp")
    configure = "cmake -S firn-source -B probe -DFIRN_SERVER=OFF -DFIRN_TESTS=OFF"
    assert set(packages) <= set(user.run(configure).split())
    refusal = user.run(f"! {configure} {option} >/dev/null")
    assert set(re.findall(r"\S+-dev\b", refusal)) == set(packages)
    system.install(*packages)
    user.run(f"{configure} {option}")
    user.run(user.commands("Install the library"))
    return user


def test_clusters(system):
    user = add_feature(system, install_page.packages("clusters"), install_page.option("clusters"))
    assert "libnghttp2" in user.run("readelf -d ~/.local/lib/libfirn_client.so")


def test_buckets_and_then_encryption(system):
    user = add_feature(system, install_page.packages("buckets"), install_page.option("buckets"))
    needed = user.run("readelf -d ~/.local/lib/libfirn_s3.so")
    assert "libcurl" in needed and "libcrypto" not in needed
    system.install(*install_page.packages("encryption"))
    user.run(user.commands("Install the library"))
    assert "libcrypto" in user.run("readelf -d ~/.local/lib/libfirn_s3.so")


def test_python(system):
    user = builder(system, "python")
    toolchains.add_python(system)
    user.run(user.commands("Install the package"))
    user.check("venv/bin/python rows.py")


@pytest.mark.parametrize("way", ["from_git", "from_checkout"])
def test_nodejs(system, way):
    user = builder(system, "nodejs")
    toolchains.add_nodejs(system)
    user.run(install_page.command("Node.js", "file:///srv/firn-source") if way == "from_git"
             else user.commands("Install the package"))
    user.check("node rows.mjs")


def test_rust(system):
    user = Newcomer(system, "rust", ["libc6-dev"])
    toolchains.add_gcc(system)
    toolchains.add_rust(system)
    user.run("cargo init --name=app --vcs=none app; mkdir app/examples; mv rows.rs app/examples")
    with open(user.home / "app/Cargo.toml", "a", encoding="utf-8") as manifest:
        manifest.write(rust_project.FROM_GIT.replace("/path/to/firn", "/srv/firn-source") + "\n")
    (user.home / "app/src/main.rs").write_text(rust_project.PROGRAM, "utf-8")
    cargo = " ".join(f"{name}='{value}'" for name, value in rust_project.sharing_objects().items()) + " cargo"
    assert user.run(f"cd app; {cargo} run --quiet") == rust_project.PRINTED
    user.check(f"{cargo} run --quiet --manifest-path app/Cargo.toml --example rows --")
