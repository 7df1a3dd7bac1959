# SPDX-License-Identifier: Apache-2.0
"""Runs the README's examples."""
import pathlib
import re
import subprocess
import sys

from cluster import running_cluster
from pages import DOCS, Shell
from program import run

README = (DOCS.parent / "README.md").read_text("utf-8")
EXAMPLE, = re.findall(r"(?s)```python\n(.*?)```", README)
FIRST_SCREEN_LINES = 35


def check_program(code: str, directory: pathlib.Path) -> None:
    """Runs the program, which must print what its comments say."""
    printed = subprocess.check_output([sys.executable, "-c", code], cwd=directory, text=True)
    assert printed.split() == ", ".join(re.findall(r"# prints (.*)", code)).split(", ")


def test_first_screen_has_the_two_commands_a_put_a_get_and_the_program():
    screen = "\n".join(README.splitlines()[:FIRST_SCREEN_LINES])
    places = [screen.index(text) for text in ("\n./dev run ", "\n./dev test ", "firn put", "firn get", EXAMPLE)]
    assert places == sorted(places)


def test_program_runs_on_a_directory(tmp_path):
    check_program(EXAMPLE, tmp_path)


def test_program_runs_on_a_cluster_with_one_changed_string(tmp_path):
    (path, url), = re.findall(r'open\((".*?")\).*, or (".*")', EXAMPLE)
    with running_cluster() as cluster:
        endpoints = ",".join(cluster.endpoints)
        check_program(EXAMPLE.replace(path, url.replace("db1,db2,db3", endpoints)), tmp_path)
        assert run("get", "--endpoints", endpoints, "user:2").stdout == "Bob"


def test_get_prints_what_was_put(tmp_path):
    """The server has the arguments of `./dev run`."""
    with Shell(tmp_path) as shell:
        shell.run("firn serve --data run &>firn.log &\nuntil firn members; do kill -0 $!; done")
        output = shell.follow("../README.md", "Put and get")
    assert output.endswith("Alice\n")
