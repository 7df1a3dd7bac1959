# SPDX-License-Identifier: Apache-2.0
"""Reads an archive and a backup in format 1 of encryption, whose key was rotated once."""
import pathlib
import shutil

from program import run


def test_format_1_is_restored(tmp_path: pathlib.Path) -> None:
    shutil.unpack_archive(pathlib.Path(__file__).with_name("encryption-1.tar.xz"), tmp_path)
    key = "--archive-key-file", tmp_path / "test.key"
    assert ": whole, " in run("archive", "verify", tmp_path / "archive", *key).stdout
    run("restore", tmp_path / "archive", "--data", tmp_path / "database", *key)
    assert run("count", "--data", tmp_path / "database").stdout == "560\n"
    assert ": whole, " in run("restore", (tmp_path / "backup.firn").as_uri(), "--check", *key).stdout
