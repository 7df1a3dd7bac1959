# SPDX-License-Identifier: Apache-2.0
"""Rewrites the lock file with the newest version of each input."""
import collections

import debian
import image
import libraries
import lock
import manual
import npm_inputs
import program
import wheels
from steps import say
from toolchain import MACHINES


def update_lock() -> None:
    groups: dict[str, list[lock.Pin]] = collections.defaultdict(list)
    say("looking up Debian's packages")
    for library in libraries.ENGINE + libraries.PROGRAM:
        suite = debian.suite(library.suite)
        groups[suite.source_group].append(suite.newest_source(library.package))
    for machine in MACHINES:
        for name, packages in ((program.SUITE, program.PACKAGES),
                               (image.SUITE, (*image.PACKAGES, image.LOCALE))):
            suite = debian.suite(name, machine.debian)
            groups[suite.binary_group] += map(suite.newest_binary, packages)
    for tools in wheels.AUDIT_TOOLS, manual.TOOLS, wheels.build_tools():
        say(f"looking up {tools.group}")
        groups[tools.group] = tools.newest()
    say("looking up npm's packages")
    groups[npm_inputs.GROUP] += map(npm_inputs.newest, (*npm_inputs.HEADERS, manual.SHIM))
    lock.write(groups)
    say(f"wrote {lock.FILE}: review and commit its changes")
