# SPDX-License-Identifier: Apache-2.0
"""A manylinux wheel for each machine. pip builds them from pyproject.toml, as it does
for users, and auditwheel checks and tags them."""
import pathlib
import sys
import tomllib
import zipfile
from functools import partial

import libraries
import lock
import notices
import pypi
from components import PYPI, Component, Contents, licence_in
from plan import Build, Fetch, Step
from steps import JOBS, SOURCE, WORK, Failure, commit_time, emptied, run
from toolchain import GLIBC, MACHINES, X86_64, Machine, conda
from tree import TREE, sharing_objects

PYTHON, PYTHON_TAG = "3.15", "315"
AUDIT_TOOLS = pypi.Tools("audit", sys.executable, ("auditwheel>=6.8", "patchelf"))


def python(machine: Machine) -> pathlib.Path:
    """Returns the prefix of an interpreter with the GIL."""
    return conda(machine.folder / f"python-{PYTHON}", f"python={PYTHON}",
                 f"python_abi=*=*_cp{PYTHON_TAG}", platform=machine.conda)


def build_tools() -> pypi.Tools:
    needed = tomllib.loads((SOURCE / "pyproject.toml").read_text("utf-8"))["build-system"]["requires"]
    return pypi.Tools(f"python-{PYTHON}", python(X86_64) / "bin/python3", tuple(needed))


def _fetch(machine: Machine) -> None:
    python(machine)
    build_tools().provide()


def components(machine: Machine) -> list[Component]:
    tools = build_tools()
    pin = lock.pin(tools.group, "pybind11")
    licence = licence_in(tools.provide(), [f"lib/python{PYTHON}/site-packages/pybind11-*/**/LICENSE"])
    return [*libraries.components(machine, libraries.ENGINE),
            Component(PYPI, pin.name, pin.version, pin.sha256, licence)]


def _make(release: pathlib.Path, machine: Machine) -> Contents:
    folder = emptied(WORK / "wheel")
    venv, audit = build_tools().provide(), AUDIT_TOOLS.provide() / "bin"
    others = components(machine)
    notices.write(TREE / "clients/python/firn", others)
    suffix = f"cpython-{PYTHON_TAG}-{machine.name}-linux-gnu"
    defines = {"PYBIND11_USE_CROSSCOMPILING": "ON",
               "Python_INCLUDE_DIR": python(machine) / f"include/python{PYTHON}"}
    run(venv / "bin/pip", "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir",
        folder / "built", TREE,
        *(f"--config-settings=cmake.define.{name}={value}" for name, value in defines.items()),
        environment={**machine.environment(), **sharing_objects(),
                     "FIRN_MORE_ROOTS": str(venv),  # Has pybind11.
                     "SOURCE_DATE_EPOCH": commit_time(), "CMAKE_BUILD_PARALLEL_LEVEL": JOBS,
                     "_PYTHON_HOST_PLATFORM": f"linux-{machine.name}",
                     "SETUPTOOLS_EXT_SUFFIX": f".{suffix}.so"})
    run(audit / "auditwheel", "repair", "--wheel-dir", folder / "repaired",
        *(folder / "built").iterdir(),
        environment={"PATH": f"{audit}:/usr/bin:/bin", "SOURCE_DATE_EPOCH": commit_time()})
    [wheel] = (folder / "repaired").iterdir()
    if f"manylinux_{GLIBC[0]}_{GLIBC[1]}_" not in wheel.name:
        raise Failure(f"{wheel} is not tagged for glibc {GLIBC[0]}.{GLIBC[1]}")
    with zipfile.ZipFile(wheel) as files:
        if f"firn/_engine.{suffix}.so" not in files.namelist():
            raise Failure(f"{wheel} has no module that its Python would load")
    return {wheel.rename(release / wheel.name): others}


def steps(release: pathlib.Path) -> list[Step]:
    planned: list[Step] = [Fetch("fetching auditwheel", AUDIT_TOOLS.provide)]
    for machine in MACHINES:
        target = f"Python {PYTHON} on {machine.name}"
        planned += [*libraries.steps(machine, libraries.ENGINE),
                    Fetch(f"fetching the tools for {target}", partial(_fetch, machine)),
                    Build(f"building the wheel for {target}", partial(_make, release, machine))]
    return planned
