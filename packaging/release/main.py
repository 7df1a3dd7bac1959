# SPDX-License-Identifier: Apache-2.0
"""Makes a release: one folder with all that users install, its checksums and its licences."""
import argparse
import fcntl
import hashlib
import pathlib
import shutil
import sys
from collections.abc import Callable

import image
import notices
import npm
import program
import wheels
from steps import LOG, SOURCE, WORK, Failure, archive, emptied, output, run, say, version
from toolchain import X86_64
from tree import TREE, refresh


def make_crate(release: pathlib.Path) -> list[notices.Notice]:
    say("packing the crate")
    run("cargo", "package", "--no-verify", "--locked", "--target-dir", emptied(WORK / "crate"),
        "--allow-dirty", folder=TREE / "clients/rust")
    shutil.copy(WORK / f"crate/package/firn-{version()}.crate", release)
    return []


def make_debian(release: pathlib.Path) -> list[notices.Notice]:
    """Debian's packages, and the same libraries with their headers as an archive."""
    say("building Debian's packages")
    run(TREE / "dev", "package")
    for package in (TREE / "build/package/debian").glob("*.deb"):
        shutil.copy(package, release)
    folder = emptied(WORK / "library")
    for component in "library", "s3", "client", "development":
        run("cmake", "--install", TREE / "build/package", "--component", component, "--prefix", folder)
    others = [notices.from_files(f"{package} (Debian; in the library)",
                                 [pathlib.Path("/usr/share/doc", package, "copyright")])
              for package in ("libprotozero-dev", "libxxhash-dev", "nlohmann-json3-dev")]
    notices.write(folder / "share/doc/libfirn", others)
    shutil.copy(TREE / "LICENSE", folder / "share/doc/libfirn")
    archive(folder, release, f"libfirn-{version()}-linux-{X86_64.name}")
    return others


def make_program(release: pathlib.Path) -> list[notices.Notice]:
    return program.make(release) + image.make(release)


PARTS: dict[str, Callable[[pathlib.Path], list[notices.Notice]]] = {
    "program": make_program, "wheels": wheels.make, "npm": npm.make, "crate": make_crate,
    "debian": make_debian}


def make(parts: list[str]) -> pathlib.Path:
    """The folder gets its name only when it is complete."""
    LOG.unlink(missing_ok=True)
    finished = WORK / (f"firn-{version()}" + ("" if parts == list(PARTS) else "-parts"))
    shutil.rmtree(finished, ignore_errors=True)
    release = emptied(WORK / "unfinished")
    commit = output("git", "describe", "--always", "--abbrev=40", "--exclude=*", "--dirty= and changes")
    (release / "COMMIT").write_text(commit, encoding="utf-8")
    refresh()
    (TREE / "cmake/commit.txt").write_text(commit, encoding="utf-8")
    others = [notice for part in parts for notice in PARTS[part](release)]
    notices.write(release, list(dict.fromkeys(others)))
    shutil.copy(TREE / "LICENSE", release)
    sums = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n"
            for file in sorted(release.iterdir())]
    (release / "SHA256SUMS").write_text("".join(sums), encoding="utf-8")
    return release.rename(finished)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev release", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"only these of: {' '.join(PARTS)}")
    parts = parser.parse_args().parts or list(PARTS)
    if unknown := set(parts) - set(PARTS):
        parser.error(f"unknown part {unknown.pop()}: use {' '.join(PARTS)}")
    WORK.mkdir(parents=True, exist_ok=True)
    try:
        with open(WORK / "lock", "wb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            release = make([part for part in PARTS if part in parts])
    except BlockingIOError:
        sys.exit(f"dev: another release is being made in {WORK}")
    except Failure as failure:
        sys.exit(f"{failure}\ndev: no release was made")
    say(f"the release is in {release.relative_to(SOURCE)}")
    print(output("ls", "-1sh", release), end="")


if __name__ == "__main__":
    main()
