# SPDX-License-Identifier: Apache-2.0
"""Firn's packages for Debian, and the same libraries with their headers as an archive. They are built
with this machine's compiler and packages, which the lock file does not cover."""
import pathlib
import re
import shutil
from functools import partial

import notices
from components import DEBIAN, Component, Contents, licence_in
from plan import Build, Step
from steps import WORK, archive, emptied, output, run, version
from toolchain import X86_64
from tree import TREE


def _installed(package: str) -> Component:
    number, architecture, source = output(
        "dpkg-query", "--show", "--showformat=${Version} ${Architecture} ${source:Package}\n",
        package).split()[:3]
    return Component(DEBIAN, package, number, None,
                     licence_in(pathlib.Path("/usr/share/doc", package), ["copyright"]),
                     {"arch": architecture, "upstream": source})


def components(package: pathlib.Path) -> list[Component]:
    """A package's copyright file names what is compiled into it (package_documents.py)."""
    root = emptied(WORK / "deb")
    run("dpkg-deb", "--extract", package, root)
    text = licence_in(root, ["usr/share/doc/*/copyright"])
    return [_installed(name) for name in re.findall(r"(?m)^==== (\S+) ====$", text)]


def _make(release: pathlib.Path) -> Contents:
    run(TREE / "dev", "package")
    contents = {pathlib.Path(shutil.copy(package, release)): components(package)
                for package in sorted((TREE / "build/package/debian").glob("*.deb"))}
    folder = emptied(WORK / "library")
    for component in "library", "s3", "client", "development":
        run("cmake", "--install", TREE / "build/package", "--component", component, "--prefix", folder)
    others = [_installed(name) for name in ("libprotozero-dev", "libxxhash-dev", "nlohmann-json3-dev")]
    notices.write(folder / "share/doc/libfirn", others)
    shutil.copy(TREE / "LICENSE", folder / "share/doc/libfirn")
    return contents | {archive(folder, release, f"libfirn-{version()}-linux-{X86_64.name}"): others}


def steps(release: pathlib.Path) -> list[Step]:
    return [Build("building Debian's packages", partial(_make, release))]
