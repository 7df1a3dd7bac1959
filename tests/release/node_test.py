# SPDX-License-Identifier: Apache-2.0
"""The package for Node.js, with the oldest Node.js that it supports on x86-64."""
import shlex
import shutil

import node_url
import rows
import toolchains
from bare_debian import run
from pages import sections
from released import EMULATOR, RELEASE, User
from site_with_bucket import Site

ARCHIVING = """
import { FirnLevel } from 'firn-level'
const first = new FirnLevel('first', { archive: process.env.URL })
await first.put('greeting', 'hello')
await first.close()
const second = new FirnLevel('second', { archive: process.env.URL })
console.log(await second.get('greeting'))
await second.close()
"""


def test_npm_installs_without_a_compiler_and_the_package_archives(system, tmp_path):
    user = User(system, "ca-certificates")
    toolchains.add_nodejs(system)
    assert user.compilers() == []
    user.follow("Node.js")
    rows.check_stores_and_reads(user.shell, "node rows.mjs", user.folder)
    with node_url.expecting_put() as url:
        user.shell(f"node {node_url.NODEJS} {url}")
    with node_url.expecting_put_with_tls(user.folder) as url:
        user.shell(f"node {node_url.NODEJS} '{url}'")
    (user.folder / "archiving.mjs").write_text(ARCHIVING, "utf-8")
    with Site(tmp_path / "site") as site:
        site.connect(system.root)
        site.trust(system.root)
        assert user.shell("node archiving.mjs", URL=site.url("node"), **site.environment) == "hello\n"


def install_node_for_arm64(folder):
    """Returns the command that runs it. It is conda-forge's newest, which can lag behind for arm64.
    Only the native module differs by machine, and Node-API is the same in all versions."""
    toolchains.install_from_conda(folder, "--platform", "linux-aarch64", "nodejs")
    return shlex.join([*EMULATOR, f"{folder}/bin/node"])


def test_the_same_package_runs_on_arm64(tmp_path):
    node = install_node_for_arm64(tmp_path / "node")
    (tmp_path / "release").symlink_to(RELEASE)
    shutil.copy(rows.PROGRAMS / "rows.mjs", tmp_path)

    def shell(commands):
        return run("sh", "-ec", f'node() {{ {node} "$@"; }}; {commands}', cwd=tmp_path)

    assert shell("node -p process.arch") == "arm64\n"
    shell(sections("install.md")["Node.js"])
    rows.check_stores_and_reads(shell, "node rows.mjs", tmp_path)
    with node_url.expecting_put_with_tls(tmp_path) as url:
        shell(f"node {node_url.NODEJS} '{url}'")
