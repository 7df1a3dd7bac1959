# SPDX-License-Identifier: Apache-2.0
"""Provides the sets of real records. Each is made once, so that all parts read the same."""
import pathlib
import shutil
import struct
from collections.abc import Iterable

from .runner import TOOLS, Runner, installed, script

SETS = ("cities", "shapes", "packages", "kubernetes", "headers", "models")
LARGE_SETS = ("cities", "packages", "kubernetes")
SMALL_SETS = ("series", "index", "rows", "hashes")
DOWNLOADS = TOOLS / "downloads"


def first_records(data: bytes, size: float) -> bytes:
    """Returns whole records of at least `size` bytes, or all of them."""
    end = 0
    while end < min(size, len(data)):
        for _field in ("key", "value"):
            end += 4 + struct.unpack_from("<I", data, end)[0]
    return data[:end]


def has_sets(folder: pathlib.Path, names: Iterable[str]) -> bool:
    return all((folder / f"{name}.bin").exists() for name in names)


def replace_folder(folder: pathlib.Path, draft: pathlib.Path) -> pathlib.Path:
    shutil.rmtree(folder, ignore_errors=True)
    return draft.rename(folder)


def provide_sets(runner: Runner, megabytes_max: float, pods: float) -> pathlib.Path:
    """Returns their folder. The set `kubernetes` is the history of deploying `pods` pods."""
    folder, draft = runner.folder / f"sets-{megabytes_max:g}-{pods:g}", runner.data / "sets"
    names = {*SETS, *SMALL_SETS}
    if has_sets(folder, names):
        return folder
    if not has_sets(DOWNLOADS, names - {"kubernetes"}):
        downloads = DOWNLOADS.with_suffix(".draft")
        runner.run(*script("records/datasets.py"), downloads)
        replace_folder(DOWNLOADS, downloads)
    draft.mkdir()
    runner.run(*script("kubernetes/measure.py"), runner.programs / "firn",
               installed("kube-apiserver").parent, "--folder", runner.data, "--varied",
               "--nodes", int(pods) // 9, "--pods", int(pods), "--history", draft / "kubernetes.bin")
    for name in names:
        data = ((draft if name == "kubernetes" else DOWNLOADS) / f"{name}.bin").read_bytes()
        (draft / f"{name}.bin").write_bytes(first_records(data, megabytes_max * 1e6))
    return replace_folder(folder, draft)
