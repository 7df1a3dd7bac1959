# SPDX-License-Identifier: Apache-2.0
"""Restores the backup of an embedded database, which has version 2."""
import json
import lzma
import pathlib

from program import run


def test_version_2_is_restored(tmp_path: pathlib.Path) -> None:
    backup = tmp_path / "backup.firn"
    backup.write_bytes(lzma.decompress(pathlib.Path(__file__).with_name("backup-b167bf1.firn.xz").read_bytes()))
    run("restore", backup, "--data", tmp_path / "db")
    rows = map(json.loads, run("dump", "--data", tmp_path / "db").stdout.splitlines())
    expected = {(None, f"k{i:02}"): f"v{i}" for i in range(100) if i // 10 != 1}
    expected |= {(None, "k00"): "new", (None, "large"): "x" * 20_000, ("users", "ann"): "1"}
    assert {(row.get("keyspace"), row["key"]): row["value"] for row in rows if "key" in row} == expected
