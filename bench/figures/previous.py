# SPDX-License-Identifier: Apache-2.0
"""Builds the benchmarks of an earlier commit, and prints their folder.

The engine benchmarks have the sources of this tree, so only the library differs between the two
builds. The server comes with that commit's own client programs, because today's need calls that its
library may lack. The result is kept in BUILD/previous."""
import argparse
import os
import pathlib
import re
import shutil
import subprocess
import sys

RELEASE, COMMIT = "0.6.0", "7775061d"
ENGINE_TARGETS = ("firn_bench", "firn_bench_records")
SERVER_TARGETS = ("firn_cli", "firn_bench_threads")
ROOT = pathlib.Path(__file__).resolve().parents[2]


def tree_of(build: pathlib.Path, commit: str, has_server: bool) -> pathlib.Path:
    return build / "previous" / (f"{commit}-server" if has_server else commit)


def programs_of(build: pathlib.Path, commit: str = COMMIT, has_server: bool = False) -> pathlib.Path:
    return tree_of(build, commit, has_server) / "build/release/bin"


def export(commit: str, tree: pathlib.Path, has_server: bool) -> None:
    """The tree is renamed into place once it is complete."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True)
    if archive.returncode != 0:
        sys.exit(f"this clone does not have the commit {commit}: fetch the whole history")
    draft = tree.with_name(f"{tree.name}.draft")
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", draft], input=archive.stdout, check=True)
    if not has_server:
        shutil.rmtree(draft / "bench")
        (draft / "bench").symlink_to(os.path.relpath(ROOT / "bench", draft))
    draft.rename(tree)


def build_previous(build: pathlib.Path, commit: str, has_server: bool) -> None:
    if not (tree := tree_of(build, commit, has_server)).exists():
        export(commit, tree, has_server)
    # RocksDB's folder decides which codecs both engines load.
    rocksdb = re.findall(r"^ROCKSDB_\w+:\w+=.*", (build / "CMakeCache.txt").read_text(), re.M)
    settings = [] if has_server else ["FIRN_SERVER=OFF", "FIRN_S3=OFF", *rocksdb]
    for words in (["--preset", "release", *(f"-D{setting}" for setting in settings)],
                  ["--build", "--preset", "release", f"-j{len(os.sched_getaffinity(0))}",
                   "--target", *(SERVER_TARGETS if has_server else ENGINE_TARGETS)]):
        if subprocess.run(["cmake", *words], cwd=tree, stdout=sys.stderr).returncode != 0:
            sys.exit(f"cannot build the benchmarks with the library of {commit}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, metavar="BUILD",
                        help="this tree's configured release build")
    parser.add_argument("commit", nargs="?", default=COMMIT, metavar="COMMIT",
                        help=f"default: {COMMIT}, which is {RELEASE}")
    parser.add_argument("--server", action="store_true",
                        help="build the server and its blocking client instead of the engine benchmarks")
    options = parser.parse_args()
    build_previous(options.build.resolve(), options.commit, options.server)
    print(programs_of(options.build, options.commit, options.server))


if __name__ == "__main__":
    main()
