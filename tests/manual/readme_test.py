# SPDX-License-Identifier: Apache-2.0
"""Runs the README's examples."""
import os
import pathlib
import re
import shlex
import subprocess

from cluster import running_cluster
from pages import DOCS, Shell
from program import run

README = (DOCS.parent / "README.md").read_text("utf-8")
EXAMPLE, = re.findall(r"(?s)```cpp\n(.*?)```", README)
FIRST_SCREEN_LINES = 35


def check_program(code: str, directory: pathlib.Path, *link_flags: str) -> None:
    """Builds and runs the program, which must print what its comments say."""
    (directory / "example.cc").write_text(code)
    build = os.environ["FIRN_BUILD"]
    subprocess.run([os.environ["CXX"], *shlex.split(os.environ["CXXFLAGS"]), "-std=c++20", "-Wall",
                    "-Werror", f"-I{DOCS.parent}/include", "example.cc", f"-L{build}", *link_flags,
                    "-lfirn", f"-Wl,-rpath,{build}", "-o", "example"], cwd=directory, check=True)
    printed = subprocess.check_output(["./example"], cwd=directory, text=True)
    assert printed.split() == ", ".join(re.findall(r"// prints (.*)", code)).split(", ")


def test_first_screen_has_the_program_and_the_two_commands():
    screen = "\n".join(README.splitlines()[:FIRST_SCREEN_LINES])
    for text in (EXAMPLE, "\n./dev run ", "\n./dev test "):
        assert text in screen


def test_program_runs_on_a_file(tmp_path):
    check_program(EXAMPLE, tmp_path)


def test_program_runs_on_a_cluster_with_one_changed_string(tmp_path):
    (path, url), = re.findall(r'Open\((".*?")\).*// or (".*")', EXAMPLE)
    with running_cluster() as cluster:
        endpoints = ",".join(cluster.endpoints)
        code = EXAMPLE.replace(path, url.replace("db1,db2,db3", endpoints))
        check_program(code, tmp_path, "-Wl,--no-as-needed", "-lfirn_client")
        assert run("get", "--endpoints", endpoints, "user:2").stdout == "Bob\n"


def test_get_prints_what_was_put(tmp_path):
    """The server has the arguments of `./dev run`."""
    with Shell(tmp_path) as shell:
        shell.run("firn serve --data run &>firn.log &\nuntil firn members; do kill -0 $!; done")
        output = shell.follow("../README.md", "Put and get, from a second terminal")
    assert output.endswith("Alice\n")
