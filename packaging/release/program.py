# SPDX-License-Identifier: Apache-2.0
"""The server and command line as one file, and its archive."""
import pathlib
import shutil

import debian
import libraries
import notices
from steps import JOBS, WORK, archive, emptied, run, say, version
from toolchain import X86_64
from tree import TREE, sharing_objects

INSTALLED = WORK / "program"


def _unpack_sources() -> list[notices.Notice]:
    """Firn's build compiles these itself: CLI11's headers, and llhttp's generated parser."""
    versions = debian.suite(debian.DEBIAN_12).unpack(X86_64.prefix, "libcli11-dev", "node-llhttp")
    return [notices.from_files(f"{name} {number} (Debian)",
                               [X86_64.prefix / "usr/share/doc" / name / "copyright"])
            for name, number in versions.items()]


def make(release: pathlib.Path) -> list[notices.Notice]:
    """Also leaves the archive's files in INSTALLED."""
    used = libraries.ENGINE + libraries.PROGRAM
    libraries.provide(X86_64, used)
    others = [*notices.of_libraries(used), *_unpack_sources()]
    say("building the program")
    # Anew, because the files of an updated package may be older than the last build.
    build = emptied(X86_64.folder / "program")
    environment = X86_64.environment() | sharing_objects()
    run("cmake", "-S", TREE, "-B", build, "-DCMAKE_BUILD_TYPE=Release", "-DFIRN_TESTS=OFF",
        "-DCMAKE_INTERPROCEDURAL_OPTIMIZATION=ON",
        environment=environment)
    run("cmake", "--build", build, "-j", JOBS, "--target", "firn_cli", environment=environment)
    run("cmake", "--install", build, "--component", "program", "--strip", "--prefix",
        emptied(INSTALLED))
    X86_64.check_needs_only_glibc(INSTALLED / "bin/firn")
    notices.write(INSTALLED / "share/doc/firn", others)
    shutil.copy(TREE / "LICENSE", INSTALLED / "share/doc/firn")
    archive(INSTALLED, release, f"firn-{version()}-linux-{X86_64.name}")
    return others
