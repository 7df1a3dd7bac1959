# SPDX-License-Identifier: Apache-2.0
"""Follows each language's page on a minimal Debian 12 that has only the packages which the page names,
and ccache for share_objects.sh."""
import os
import re
import shutil

import pytest

import rows
import rust_project
from bare_debian import BareDebian, Unavailable, run
from clone import ROOT, clean_clone

SHARING = ("CXX", "CMAKE_CXX_COMPILER_LAUNCHER", "CMAKE_CXX_LINKER_LAUNCHER", "FIRN_SHARED_OBJECTS")
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
PACKAGE_ROWS = {"cpp": ["every build"], "python": ["every build", "Python"],
                "nodejs": ["every build", "Node.js"]}


def packages_for(page, text):
    """Those of the page's own commands, and of its rows in docs/install.md."""
    table = dict(re.findall(r"(?m)^\| ([^|]+) \| `([^`]+)`", (ROOT / "docs/install.md").read_text("utf-8")))
    own = re.findall(r"sudo apt-get install ([^#\n]*)", text)
    return " ".join(own + [table[row] for row in PACKAGE_ROWS.get(page, ())]).split()


class Newcomer:
    """Works in /srv, beside a clean clone."""

    def __init__(self, system, page):
        self.system, self.home = system, system.root / "srv"
        self.text = (ROOT / f"docs/library/{page}.md").read_text("utf-8")
        clean_clone(self.home / "firn-source")
        shutil.copytree(rows.PROGRAMS, self.home, dirs_exist_ok=True)
        system.install("ccache", *packages_for(page, self.text))
        if (system.root / CERTIFICATES[1:]).exists():  # The host may reach registries by a proxy.
            shutil.copy(CERTIFICATES, system.root / CERTIFICATES[1:])

    def run(self, commands):
        environment = {name: os.environ[name] for name in SHARING}
        environment |= {"CCACHE_DIR": run("ccache", "--get-config=cache_dir").strip(),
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


def test_cpp(system):
    user = Newcomer(system, "cpp")
    paths = user.commands("Set the search paths")
    user.run(f"{user.commands('Install the library')}{paths}"
             "g++ -std=c++20 rows.cc -o rows $(pkg-config --cflags --libs firn)")
    user.check("LD_LIBRARY_PATH=~/.local/lib ./rows")


def test_python(system):
    user = Newcomer(system, "python")
    user.run(user.commands("Install the package"))
    user.check("venv/bin/python rows.py")


def test_nodejs(system):
    user = Newcomer(system, "nodejs")
    user.run(user.commands("Install the package"))
    user.check("node rows.mjs")


def test_rust(system):
    user = Newcomer(system, "rust")
    dependency, = re.findall(r'`(path = ".*")`', user.text)
    user.run("cargo init --name=app --vcs=none app; mkdir app/examples; mv rows.rs app/examples")
    with open(user.home / "app/Cargo.toml", "a", encoding="utf-8") as manifest:
        manifest.write(f"firn = {{ {dependency.replace('/path/to/firn', '/srv/firn-source')} }}\n")
    (user.home / "app/src/main.rs").write_text(rust_project.PROGRAM, "utf-8")
    cargo = " ".join(f"{name}='{value}'" for name, value in rust_project.sharing_objects().items()) + " cargo"
    assert user.run(f"cd app; {cargo} run --quiet") == rust_project.PRINTED
    user.check(f"{cargo} run --quiet --manifest-path app/Cargo.toml --example rows --")
