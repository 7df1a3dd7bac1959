# SPDX-License-Identifier: Apache-2.0
"""The order and progress of the steps, and that the committed lock file and patches fit them."""
import re

import debian
import image
import libraries
import lock
import manual
import npm_inputs
import patching
import program
import toolchain
import wheels
from plan import Build, Fetch, execute


def test_steps_are_counted_and_run_once_with_fetches_first(capsys):
    ran = []
    library = Build("library", lambda: ran.append("library"))
    contents = execute([library, Build("wheel", lambda: {"wheel": []}),
                        Fetch("headers", lambda: ran.append("headers")), library])
    assert (ran, contents) == (["headers", "library"], {"wheel": []})
    assert re.findall(r"step (\d of \d), after \d+ min: (\w+)", capsys.readouterr().out) == [
        ("1 of 3", "headers"), ("2 of 3", "library"), ("3 of 3", "wheel")]


def test_the_lock_file_has_every_input_and_no_url():
    for library in program.LIBRARIES:
        assert lock.pin(debian.suite(library.suite).source_group, library.package)
    for machine in toolchain.MACHINES:
        for suite, names in (program.SUITE, program.PACKAGES), (image.SUITE, [*image.PACKAGES, image.LOCALE]):
            assert all(lock.pin(debian.suite(suite, machine.debian).binary_group, name) for name in names)
    assert lock.pin(f"pypi/python-{wheels.PYTHON}", "pybind11")
    assert lock.pin(wheels.AUDIT_TOOLS.group, "auditwheel")
    assert all(lock.pin(npm_inputs.GROUP, name) for name in (*npm_inputs.HEADERS, manual.SHIM))
    assert all(lock.pin(manual.TOOLS.group, name) for name in (*manual.TOOLS.requirements, manual.THEME))
    assert "://" not in lock.FILE.read_text()


def test_every_patch_belongs_to_a_library():
    used = {patch for library in libraries.ENGINE + libraries.PROGRAM
            for patch in patching.patches(library.package)}
    assert used == {file for file in patching.FOLDER.rglob("*") if file.is_file()}
