# SPDX-License-Identifier: Apache-2.0
"""Follows the page about space and load."""
import pathlib
import re
import shutil

import pytest

from pages import Shell


@pytest.mark.skipif(not shutil.which("jq"), reason="needs jq")
def test_space_and_load(tmp_path: pathlib.Path) -> None:
    with Shell(tmp_path) as shell:
        shell.follow("data/keys.md", "Start a server")
        shell.await_success("firn count --etcd")
        shell.run("firn watch --etcd --prefix /registry/pods/ &> /dev/null &")
        said = shell.follow("data/space.md")
        sizes = shell.run(r"""firn du --json | jq -r '.areas[].prefixes[] | "\(.bytes) \(.prefix)"'""")
    print(said)
    assert re.search(r"(?m)^\d+ user:$", sizes), sizes
    assert re.search(r" 67% +10 +/registry/pods/\n", said), said
    assert re.search(r" 1 +keyspace users\n", said), said
    assert re.search(r"firn.v1  user:\n", said) and '"etcdserverpb.KV/Txn"' in said, said
