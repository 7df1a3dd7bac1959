# SPDX-License-Identifier: Apache-2.0
"""Runs docs/library/nodejs.md with the package in FIRN_NODE_PACKAGE and the sanitizer runtime
FIRN_PRELOAD. from_source_test.py follows the section that builds the package."""
import os
import shlex

import plyvel

from pages import Shell
from programs import save_files

NODEJS = "library/nodejs.md"


def check_nodejs(shell: Shell) -> None:
    assert shell.follow(NODEJS, "Store and read data") == "alice@example.com is Alice\n"
    assert shell.follow(NODEJS, "Keyspaces and expiry") == "accounts\n"
    assert (shell.follow(NODEJS, "Counters, tuple keys, bulk loads and changes") ==
            "4,7\nadd stock false\nappend log true\n")
    assert shell.follow(NODEJS, "Transactions") == "FIRN_CONFLICT\n35\n"
    assert shell.follow(NODEJS, "Backups and read-only") == "LEVEL_READONLY\n" * 2
    assert shell.follow(NODEJS, "Unknown options").startswith("The option 'ttl' has no effect")
    assert shell.follow(NODEJS, "Several processes") == "LEVEL_LOCKED\nhello\n"
    old = plyvel.DB(str(shell.directory / "data"), create_if_missing=True)
    old.put(b"!users!2", b"Bob")
    old.close()
    assert shell.follow(NODEJS, "Migrate from level or classic-level").endswith("\nBob\n")


def test_nodejs_programs_store_lock_and_migrate(shell: Shell) -> None:
    save_files(NODEJS, shell.directory)
    (shell.directory / "node_modules").mkdir()
    (shell.directory / "node_modules/firn-level").symlink_to(os.environ["FIRN_NODE_PACKAGE"])
    preload = shlex.quote(os.environ.get("FIRN_PRELOAD", ""))
    shell.run(f'node() {{ LD_PRELOAD={preload} ASAN_OPTIONS=detect_leaks=0 command node "$@"; }}')
    check_nodejs(shell)
