# SPDX-License-Identifier: Apache-2.0
"""Tools from PyPI with all their dependencies, from the index that this machine's pip uses."""
import dataclasses
import pathlib

import lock
from steps import WORK, Failure, Word, emptied, once, run, sha256


def _name_and_version(wheel: pathlib.Path) -> tuple[str, str]:
    name, version = wheel.name.split("-")[:2]
    return name.lower().replace("_", "-"), version


@dataclasses.dataclass(frozen=True)
class Tools:
    """A virtual environment. It runs on the build machine, whatever machine it builds for."""

    name: str
    python: Word
    requirements: tuple[str, ...]
    checks_hashes: bool = True  # Otherwise only the versions are locked, which suits any Python.

    @property
    def group(self) -> str:
        return f"pypi/{self.name}"

    @property
    def folder(self) -> pathlib.Path:
        return WORK / (self.group if self.checks_hashes else f"{self.group}-unchecked")

    def _create(self) -> None:
        run(self.python, "-m", "venv", emptied(self.folder))

    def _pip(self, *words: Word) -> None:
        run(self.folder / "bin/python3", "-m", "pip", "--disable-pip-version-check", *words)

    def _download(self, *words: str) -> list[pathlib.Path]:
        # Building a source distribution would download tools that are not locked.
        self._pip("download", "--only-binary=:all:", "--dest", self.folder / "wheels", *words)
        return sorted((self.folder / "wheels").iterdir())

    def newest(self) -> list[lock.Pin]:
        self._create()
        return [lock.Pin(*_name_and_version(wheel), sha256(wheel))
                for wheel in self._download(*self.requirements)]

    def provide(self) -> pathlib.Path:
        """Installs the locked wheels, and returns the environment's folder."""
        pins = lock.pins(self.group)
        with once(self.folder / "stamp", (self, pins)) as is_needed:
            if is_needed:
                self._create()
                self._install(pins)
        return self.folder

    def _install(self, pins: list[lock.Pin]) -> None:
        with lock.downloading(f"the wheels of {self.group}"):
            wheels = self._download("--no-deps", *(f"{pin.name}=={pin.version}" for pin in pins))
        for wheel in wheels if self.checks_hashes else ():
            lock.pin(self.group, _name_and_version(wheel)[0]).verify(wheel)
        try:
            self._pip("--isolated", "install", "--no-index", "--no-compile", *wheels, *self.requirements)
        except Failure as failure:
            raise Failure(f"{failure}\nIf the requirements of {self.group} have changed, "
                          f"{lock.ADVICE}.") from failure
