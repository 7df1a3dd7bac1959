# SPDX-License-Identifier: Apache-2.0
"""The package for Node.js, with its native module."""
import pathlib

import libraries
import notices
from steps import JOBS, run, say
from toolchain import X86_64
from tree import TREE, sharing_objects

PACKAGE = TREE / "clients/node"


def make(release: pathlib.Path) -> list[notices.Notice]:
    libraries.provide(X86_64, libraries.ENGINE)
    say("building the package for Node.js")
    run("npm", "install", "--include=dev", "--ignore-scripts", "--no-audit", folder=PACKAGE)
    run("npm", "run", "build", folder=PACKAGE,
        environment={**X86_64.environment(), **sharing_objects(), "CMAKE_BUILD_PARALLEL_LEVEL": JOBS})
    module = PACKAGE / f"prebuilds/linux-{X86_64.node}/firn.node"
    run(X86_64.tool("strip"), module)
    X86_64.check_needs_only_glibc(module)
    others = [*notices.of_libraries(libraries.ENGINE),
              notices.from_files("node-addon-api (only in the package for Node.js)",
                                 PACKAGE.glob("node_modules/node-addon-api/LICENSE*"))]
    notices.write(PACKAGE / "prebuilds", others)
    (PACKAGE / "LICENSE").write_bytes((TREE / "LICENSE").read_bytes())
    run("npm", "pack", "--pack-destination", release, folder=PACKAGE)
    return others
