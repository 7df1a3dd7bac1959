# SPDX-License-Identifier: Apache-2.0
"""A manylinux wheel for each machine and Python. pip builds them from pyproject.toml, as it does
for users, and auditwheel checks and tags them."""
import pathlib
import sys
import tomllib
import zipfile

import libraries
import notices
from steps import JOBS, WORK, Failure, commit_time, emptied, once, run, say
from toolchain import ARM64, GLIBC, X86_64, Machine, conda
from tree import TREE, sharing_objects

PYTHONS = {X86_64: ("3.11", "3.12", "3.13", "3.14", "3.15"), ARM64: ("3.11", "3.12", "3.13", "3.14")}
TOOLS = ("auditwheel>=6.4", "patchelf")


def python(machine: Machine, number: str) -> pathlib.Path:
    """Returns the prefix of an interpreter with the GIL."""
    return conda(machine.folder / f"python-{number}", f"python={number}",
                 f"python_abi=*=*_cp{number.replace('.', '')}", platform=machine.conda)


def _tools() -> pathlib.Path:
    folder = WORK / "wheel-tools"
    with once(folder / "stamp", TOOLS) as is_needed:
        if is_needed:
            run(sys.executable, "-m", "venv", "--clear", folder)
            run(folder / "bin/pip", "install", *TOOLS)
    return folder / "bin"


def _notice_of_pybind11() -> notices.Notice:
    folder = emptied(WORK / "pybind11")
    run(_tools() / "pip", "download", "--no-deps", "--dest", folder, "pybind11")
    with zipfile.ZipFile(next(folder.iterdir())) as wheel:
        [name] = [name for name in wheel.namelist() if name.endswith("/LICENSE")]
        return notices.Notice("pybind11 (only in the wheels)", wheel.read(name).decode())


def _make_one(release: pathlib.Path, machine: Machine, number: str) -> None:
    say(f"building the wheel for Python {number} on {machine.name}")
    folder = emptied(WORK / "wheel")
    run(python(X86_64, number) / "bin/python3", "-m", "venv", folder / "venv")
    # Installed first, because pip would choose those for the wheel's machine.
    needed = tomllib.loads((TREE / "pyproject.toml").read_text("utf-8"))["build-system"]["requires"]
    run(folder / "venv/bin/pip", "install", *needed)
    suffix = f"cpython-{number.replace('.', '')}-{machine.name}-linux-gnu"
    defines = {"PYBIND11_USE_CROSSCOMPILING": "ON",
               "Python_INCLUDE_DIR": python(machine, number) / f"include/python{number}"}
    run(folder / "venv/bin/pip", "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir",
        folder / "built", TREE,
        *(f"--config-settings=cmake.define.{name}={value}" for name, value in defines.items()),
        environment={**machine.environment(), **sharing_objects(),
                     "FIRN_MORE_ROOTS": str(folder / "venv"),  # Has pybind11.
                     "SOURCE_DATE_EPOCH": commit_time(), "CMAKE_BUILD_PARALLEL_LEVEL": JOBS,
                     "_PYTHON_HOST_PLATFORM": f"linux-{machine.name}",
                     "SETUPTOOLS_EXT_SUFFIX": f".{suffix}.so"})
    run(_tools() / "auditwheel", "repair", "--wheel-dir", folder / "repaired",
        *(folder / "built").iterdir(),
        environment={"PATH": f"{_tools()}:/usr/bin:/bin", "SOURCE_DATE_EPOCH": commit_time(),
                     "AUDITWHEEL_LD_LIBRARY_PATH": str(machine.prefix / "lib")})
    [wheel] = (folder / "repaired").iterdir()
    if f"manylinux_{GLIBC[0]}_{GLIBC[1]}_" not in wheel.name:
        raise Failure(f"{wheel} is not tagged for glibc {GLIBC[0]}.{GLIBC[1]}")
    with zipfile.ZipFile(wheel) as files:
        if f"firn/_engine.{suffix}.so" not in files.namelist():
            raise Failure(f"{wheel} has no module that its Python would load")
    wheel.rename(release / wheel.name)


def make(release: pathlib.Path) -> list[notices.Notice]:
    for machine in PYTHONS:
        libraries.provide(machine, libraries.ENGINE)
    others = [*notices.of_libraries(libraries.ENGINE), _notice_of_pybind11()]
    notices.write(TREE / "clients/python/firn", others)
    for machine, numbers in PYTHONS.items():
        for number in numbers:
            _make_one(release, machine, number)
    return others
