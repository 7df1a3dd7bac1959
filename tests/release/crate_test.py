# SPDX-License-Identifier: Apache-2.0
"""The crate, offline, on Debian 13 with no other tools than Rust and a C++ compiler."""
import shutil

import rows
import rust_project
import toolchains
from bare_debian import DEBIAN_13
from namespaces import private_network
from released import User


def test_it_builds_offline_from_vendored_crates(bare, tmp_path):
    user = User(bare(DEBIAN_13).copy(tmp_path / "system"), "ca-certificates", "libc6-dev")
    toolchains.add_gcc(user.system)
    toolchains.add_rust(user.system)
    assert not {"cmake", "make"} & {path.rpartition("/")[2] for path in user.compilers()}
    user.shell('cargo init --name=app --vcs=none; tar -xf release/firn-*.crate; echo "$LINE" >>Cargo.toml;'
               "mkdir .cargo; cargo vendor >config.toml; mv config.toml .cargo; rm -r ~/.cargo",
               LINE=rust_project.FROM_RELEASE)
    shutil.copy(user.folder / "rows.rs", user.folder / "src/main.rs")
    with private_network():
        user.shell("cargo build --offline")
    rows.check_stores_and_reads(user.shell, "target/debug/app", user.folder)
