# SPDX-License-Identifier: Apache-2.0
"""The package for Node.js, with a native module for each machine."""
import pathlib
import shutil
from functools import partial

import libraries
import lock
import notices
import npm_inputs
from components import NPM, Component, Contents, licence_in
from plan import Build, Fetch, Step
from steps import JOBS, emptied, run
from toolchain import MACHINES, Machine
from tree import TREE, sharing_objects

PACKAGE = TREE / "clients/node"


def _install_dependencies() -> None:
    # `npm pack` loads the module as a check, which needs these. They are not packed.
    run("npm", "install", "--omit=dev", "--ignore-scripts", "--no-audit", folder=PACKAGE)
    for name in npm_inputs.HEADERS:
        # The copies get the current time, because npm gives the files of all versions the same one.
        shutil.copytree(npm_inputs.provide(name), emptied(PACKAGE / "node_modules" / name),
                        copy_function=shutil.copy, dirs_exist_ok=True)


def _headers(name: str) -> Component:
    pin = lock.pin(npm_inputs.GROUP, name)
    return Component(NPM, name, pin.version, pin.sha256, licence_in(npm_inputs.provide(name)))


def _build_module(machine: Machine) -> None:
    emptied(TREE / "build/node")  # It has the objects of another machine.
    run("npm", "run", "build", folder=PACKAGE,
        environment={**machine.environment(), **sharing_objects(), "CMAKE_BUILD_PARALLEL_LEVEL": JOBS})
    module = PACKAGE / f"prebuilds/linux-{machine.node}/firn.node"
    run(machine.tool("strip"), module)
    machine.check_needs_only_glibc(module)


def _pack(release: pathlib.Path) -> Contents:
    others = [*(each for machine in MACHINES for each in libraries.components(machine, libraries.ENGINE)),
              *map(_headers, npm_inputs.HEADERS)]
    notices.write(PACKAGE / "prebuilds", others)
    (PACKAGE / "LICENSE").write_bytes((TREE / "LICENSE").read_bytes())
    run("npm", "pack", "--pack-destination", release, folder=PACKAGE)
    [file] = release.glob("firn-level-*.tgz")
    return {file: others}


def steps(release: pathlib.Path) -> list[Step]:
    return [*(step for machine in MACHINES for step in libraries.steps(machine, libraries.ENGINE)),
            *(Fetch(f"fetching {name}", partial(npm_inputs.provide, name))
              for name in npm_inputs.HEADERS),
            Build("installing the dependencies of the package for Node.js", _install_dependencies),
            *(Build(f"building the module for Node.js on {machine.name}", partial(_build_module, machine))
              for machine in MACHINES),
            Build("packing the package for Node.js", partial(_pack, release))]
