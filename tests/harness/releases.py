# SPDX-License-Identifier: Apache-2.0
"""The files and programs of earlier releases, from git's history."""
import os
import pathlib
import subprocess

import pytest

from clone import ROOT

LAST_RELEASE, LAST_COMMIT = (ROOT / "tests/compat/last_release.txt").read_text().split()
RELEASES = {"0.1.0": "5de2ecf9", "0.2.0-pre": "3a37f279", "0.2.0": "f98201e5", "0.3.0": "a904aa1b",
            "0.4.0": "54f98ebd", "0.5.0": "33362273", LAST_RELEASE: LAST_COMMIT}
BUILT_IN_DEV = ("0.1.0", "0.2.0-pre", "0.2.0", "0.3.0")  # Later presets use build/program.
WITH_DEBIANS_COMPILER = (*BUILT_IN_DEV, "0.4.0", "0.5.0")


def extract(release: str, folder: pathlib.Path, *paths: str) -> pathlib.Path:
    """Puts these paths of a release into `folder`, or all. Skips the test in a shallow clone."""
    commit = RELEASES[release]
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], check=False).returncode != 0:
        pytest.skip(f"this clone does not have the commit {commit}")
    folder.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", folder], check=True,
                   input=subprocess.check_output(["git", "-C", ROOT, "archive", commit, *paths]))
    return folder


def build(release: str) -> pathlib.Path:
    """Builds the program of a release in the folder FIRN_RELEASES, unless RELEASE/firn is there."""
    folder = pathlib.Path(os.environ["FIRN_RELEASES"], release)
    if (folder / "firn").exists():
        return folder / "firn"
    if not (folder / "dev").exists():
        extract(release, folder)
    # Releases up to 0.3.0 are built unoptimised, which is twice as fast, and took reflection.proto
    # from the system. The preset of later ones builds quickly by itself.
    compiler = ["-DCMAKE_CXX_COMPILER=/usr/bin/g++"] if release in WITH_DEBIANS_COMPILER else []
    subprocess.run(["cmake", "--preset", "dev", "-DFIRN_TESTS=OFF", "-DFIRN_BENCH=OFF", *compiler,
                    f"-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-O0 -DNDEBUG -fmacro-prefix-map={folder}/=",
                    "-DCMAKE_COMPILE_WARNING_AS_ERROR=OFF", f"-DGRPC_PROTO_DIR={ROOT}/proto"],
                   cwd=folder, check=True)
    built = folder / ("build/dev" if release in BUILT_IN_DEV else "build/program")
    subprocess.run(["cmake", "--build", built, f"-j{len(os.sched_getaffinity(0))}", "--target",
                    "bin/firn"], cwd=folder, check=True)
    return built / "bin/firn"
