# SPDX-License-Identifier: Apache-2.0
"""The package for Node.js, with its native module."""
import pathlib
import shutil
from functools import partial

import libraries
import lock
import node_headers
import notices
from components import NPM, Component, Contents, licence_in
from plan import Build, Fetch, Step
from steps import JOBS, emptied, run
from toolchain import X86_64
from tree import TREE, sharing_objects

PACKAGE = TREE / "clients/node"


def _install_headers(name: str) -> Component:
    pin, folder = lock.pin(node_headers.GROUP, name), emptied(PACKAGE / "node_modules" / name)
    # The copies get the current time, because npm gives the files of all versions the same one.
    shutil.copytree(node_headers.provide(name), folder, copy_function=shutil.copy, dirs_exist_ok=True)
    return Component(NPM, name, pin.version, pin.sha256, licence_in(folder))


def _make(release: pathlib.Path) -> Contents:
    # `npm pack` loads the module as a check, which needs these. They are not packed.
    run("npm", "install", "--omit=dev", "--ignore-scripts", "--no-audit", folder=PACKAGE)
    headers = [_install_headers(name) for name in node_headers.PACKAGES]
    run("npm", "run", "build", folder=PACKAGE,
        environment={**X86_64.environment(), **sharing_objects(), "CMAKE_BUILD_PARALLEL_LEVEL": JOBS})
    module = PACKAGE / f"prebuilds/linux-{X86_64.node}/firn.node"
    run(X86_64.tool("strip"), module)
    X86_64.check_needs_only_glibc(module)
    others = libraries.components(X86_64, libraries.ENGINE) + headers
    notices.write(PACKAGE / "prebuilds", others)
    (PACKAGE / "LICENSE").write_bytes((TREE / "LICENSE").read_bytes())
    run("npm", "pack", "--pack-destination", release, folder=PACKAGE)
    [file] = release.glob("firn-level-*.tgz")
    return {file: others}


def steps(release: pathlib.Path) -> list[Step]:
    return [*libraries.steps(X86_64, libraries.ENGINE),
            *(Fetch(f"fetching {name}", partial(node_headers.provide, name))
              for name in node_headers.PACKAGES),
            Build("building the package for Node.js", partial(_make, release))]
