# SPDX-License-Identifier: Apache-2.0
"""Runs the README's put and get against a server with the arguments of `./dev run`."""
from pages import Shell


def test_get_prints_what_was_put(tmp_path):
    with Shell(tmp_path) as shell:
        shell.run("firn serve --data run &>firn.log &\nuntil firn members; do kill -0 $!; done")
        output = shell.follow("../README.md", "Put and get, from a second terminal")
    assert output.endswith("Alice\n")
