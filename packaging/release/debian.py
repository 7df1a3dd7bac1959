# SPDX-License-Identifier: Apache-2.0
"""Debian's source and binary packages, from the mirrors that this machine uses. apt checks their
signatures. It has lists of its own here, so the machine's packages and settings do not change."""
import functools
import pathlib
import re
import shutil

from steps import WORK, Failure, Word, emptied, once, output, run

DEBIAN_12, DEBIAN_13 = "bookworm", "trixie"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def mirror(label: str) -> str:
    form = "$(LABEL) $(COMPONENT) $(REPO_URI)"
    for line in output("apt-get", "indextargets", "--format", form).splitlines():
        if line.startswith(f"{label} main "):
            return line.split()[-1]
    raise Failure(f"apt knows no mirror of {label}: add one to its sources, and run apt-get update")


class Suite:
    """A release of Debian with its security updates, as they are today."""

    def __init__(self, name: str, architecture: str) -> None:
        self.name = name
        self.folder = WORK / "debian" / f"{name}-{architecture}"
        for part in "lists/partial", "archives/partial":
            (self.folder / part).mkdir(parents=True, exist_ok=True)
        places = [f"{mirror('Debian')} {name}", f"{mirror('Debian-Security')} {name}-security"]
        self.sources = [f"{kind} [signed-by={KEYRING}] {place} main\n"
                        for place in places for kind in ("deb", "deb-src")]
        (self.folder / "sources.list").write_text("".join(self.sources), encoding="utf-8")
        settings = {"Dir::Etc::sourcelist": self.folder / "sources.list",
                    "Dir::Etc::sourceparts": "-", "Dir::Etc::preferencesparts": "-",
                    "Dir::State::lists": self.folder / "lists", "Dir::State::status": "/dev/null",
                    "Dir::Cache": self.folder, "Dir::Cache::pkgcache": "packages.bin",
                    "Dir::Cache::srcpkgcache": "sources.bin", "APT::Architecture": architecture,
                    "APT::Architectures": architecture, "APT::Install-Recommends": "false"}
        self.options = [f"--option={name}={value}" for name, value in settings.items()]
        self._versions: dict[str, str] = {}
        self.apt("update", "--error-on=any")

    def apt(self, *words: Word, folder: pathlib.Path | None = None) -> str:
        return output("apt-get", *self.options, "--quiet", *words, folder=folder or self.folder)

    def source_version(self, package: str) -> str:
        if package not in self._versions:
            files = self.apt("source", "--only-source", "--print-uris", package)
            self._versions[package] = re.findall(r"' \S+?_(\S+)\.dsc ", files)[0]
        return self._versions[package]

    def source(self, package: str) -> pathlib.Path:
        """Returns the folder of a source package, with Debian's patches. Do not change it."""
        folder = WORK / "sources" / f"{package}_{self.source_version(package)}"
        with once(folder / "stamp", package) as is_needed:
            if is_needed:
                self.apt("source", "--only-source", "--download-only", package,
                         folder=emptied(folder))
                run("dpkg-source", "--extract", "--no-copy", *folder.glob("*.dsc"), folder / "tree")
        return folder / "tree"

    def unpack(self, root: pathlib.Path, *packages: str) -> dict[str, str]:
        """Unpacks binary packages, without what they depend on. Returns their versions."""
        downloads = emptied(self.folder / "downloads")
        self.apt("download", *packages, folder=downloads)
        versions = {}
        root.mkdir(parents=True, exist_ok=True)
        for file in sorted(downloads.iterdir()):
            run("dpkg-deb", "--extract", file, root)
            name, version = output("dpkg-deb", "--show", file).split()
            versions[name] = version
        shutil.rmtree(downloads)
        return versions


@functools.cache
def suite(name: str, architecture: str = "amd64") -> Suite:
    return Suite(name, architecture)
