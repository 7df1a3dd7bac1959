# SPDX-License-Identifier: Apache-2.0
"""Makes the tests' harness and a build's Python modules importable."""
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


def firn_packages(build: pathlib.Path) -> list[str]:
    return [str(ROOT / "clients/python"), f"{build}/proto/python"]


def extend_import_path(build: pathlib.Path) -> None:
    sys.path[:0] = [str(ROOT / "tests/harness"), *firn_packages(build)]
    sys.path += [str(ROOT), str(ROOT / "tests/etcd")]
