# SPDX-License-Identifier: Apache-2.0
"""Follows docs/install.md and the README on a minimal Debian 13, which has nothing but git, GCC, CMake
and the repository."""
import re

import pytest

import install_page
import toolchains
from bare_debian import DEBIAN_13, BareDebian, Container, Unavailable
from clone import ROOT, clean_clone


def test_the_first_command_serves_a_put_and_a_get(tmp_path):
    try:
        system = BareDebian.make(tmp_path / "system", DEBIAN_13)
    except Unavailable as why:
        pytest.skip(str(why))
    assert (system.root / "etc/debian_version").read_text().startswith("13.")
    clean_clone(system.root / "repository")
    system.run("apt-get", "update")
    system.install("git")
    toolchains.add_gcc(system)
    toolchains.add_cmake(system)
    command = install_page.command("the server", "file:///repository")
    # This downloads, so it has the host's network. The server then gets a network of its own.
    output = system.run("sh", "-ec", f"cd /; {command} --help")
    assert "warning:" not in output.partition("== building")[2]
    commands, = re.findall(r"(?s)## Put and get.*?```sh\n(.*?)```", (ROOT / "README.md").read_text())
    with Container(system, "/firn/dev", "run", options=["--kill-signal=SIGINT"]) as container:  # Ctrl-C
        container.run("sh", "-c", "until /firn/build/program/bin/firn members; do :; done")
        assert container.run("bash", "-ec", f"cd /firn; {commands}").endswith("Alice")
        assert container.stop() == 0, container.log.read_text()
