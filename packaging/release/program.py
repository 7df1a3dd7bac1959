# SPDX-License-Identifier: Apache-2.0
"""The server and command line as one file, and its archive."""
import pathlib
import shutil
from functools import partial

import debian
import libraries
import notices
from components import Component, Contents
from plan import Build, Step
from steps import JOBS, archive, emptied, run, version
from toolchain import Machine
from tree import TREE, sharing_objects

LIBRARIES = libraries.ENGINE + libraries.PROGRAM
# Firn's build compiles these itself: CLI11's headers, and llhttp's generated parser.
SUITE, PACKAGES = debian.DEBIAN_12, ("libcli11-dev", "node-llhttp")


def installed(machine: Machine) -> pathlib.Path:
    """Has the files of the archive, once that is made."""
    return machine.folder / "installed"


def unpack_components(machine: Machine) -> list[Component]:
    """Unpacks PACKAGES for the build, and returns them with all else that the program contains."""
    suite = debian.suite(SUITE, machine.debian)
    return [*libraries.components(machine, LIBRARIES),
            *(suite.unpack(machine.prefix, package) for package in PACKAGES)]


def _make(release: pathlib.Path, machine: Machine) -> Contents:
    others = unpack_components(machine)
    # Anew, because the files of an updated package may be older than the last build.
    build = emptied(machine.folder / "program")
    environment = machine.environment() | sharing_objects()
    run("cmake", "-S", TREE, "-B", build, "-DCMAKE_BUILD_TYPE=Release", "-DFIRN_TESTS=OFF",
        "-DCMAKE_INTERPROCEDURAL_OPTIMIZATION=ON",
        environment=environment)
    run("cmake", "--build", build, "-j", JOBS, "--target", "firn_cli", environment=environment)
    files = emptied(installed(machine))
    run("cmake", "--install", build, "--component", "program", "--strip", "--prefix", files)
    machine.check_needs_only_glibc(files / "bin/firn")
    notices.write(files / "share/doc/firn", others)
    shutil.copy(TREE / "LICENSE", files / "share/doc/firn")
    return {archive(files, release, f"firn-{version()}-linux-{machine.name}"): others}


def steps(release: pathlib.Path, machine: Machine) -> list[Step]:
    return [*libraries.steps(machine, LIBRARIES), *debian.suite(SUITE, machine.debian).fetches(*PACKAGES),
            Build(f"building the program for {machine.name}", partial(_make, release, machine))]
