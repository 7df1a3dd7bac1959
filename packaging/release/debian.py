# SPDX-License-Identifier: Apache-2.0
"""Debian's source and binary packages, from the mirrors that this machine uses. apt checks their
signatures, and the lock file their hashes. apt has lists of its own here,
so the machine's packages and settings do not change."""
import functools
import pathlib
import re

import lock
import patching
from components import DEBIAN, Component, licence_in
from plan import Fetch
from steps import WORK, Failure, Word, emptied, once, output, run, sha256

DEBIAN_12, DEBIAN_13 = "bookworm", "trixie"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def mirror(label: str) -> str:
    form = "$(LABEL) $(COMPONENT) $(REPO_URI)"
    for line in output("apt-get", "indextargets", "--format", form).splitlines():
        if line.startswith(f"{label} main "):
            return line.split()[-1]
    raise Failure(f"apt knows no mirror of {label}: add one to its sources, and run apt-get update")


class Suite:
    """A release of Debian with its security updates."""

    def __init__(self, name: str, architecture: str) -> None:
        self.name, self.architecture = name, architecture
        self.source_group, self.binary_group = f"debian/{name}/source", f"debian/{name}/{architecture}"
        self.folder = WORK / "debian" / f"{name}-{architecture}"

    @functools.cached_property
    def _options(self) -> list[str]:
        """Also updates apt's lists, which only a download needs."""
        name, architecture = self.name, self.architecture
        for part in "lists/partial", "archives/partial":
            (self.folder / part).mkdir(parents=True, exist_ok=True)
        places = [f"{mirror('Debian')} {name}", f"{mirror('Debian-Security')} {name}-security"]
        sources = [f"{kind} [signed-by={KEYRING}] {place} main\n"
                   for place in places for kind in ("deb", "deb-src")]
        (self.folder / "sources.list").write_text("".join(sources), encoding="utf-8")
        settings = {"Dir::Etc::sourcelist": self.folder / "sources.list",
                    "Dir::Etc::sourceparts": "-", "Dir::Etc::preferencesparts": "-",
                    "Dir::State::lists": self.folder / "lists", "Dir::State::status": "/dev/null",
                    "Dir::Cache": self.folder, "Dir::Cache::pkgcache": "packages.bin",
                    "Dir::Cache::srcpkgcache": "sources.bin", "APT::Architecture": architecture,
                    "APT::Architectures": architecture, "APT::Install-Recommends": "false"}
        options = [f"--option={name}={value}" for name, value in settings.items()]
        run("apt-get", *options, "--quiet", "update", "--error-on=any")
        return options

    def apt(self, *words: Word, folder: pathlib.Path) -> None:
        run("apt-get", *self._options, "--quiet", *words, folder=folder)

    def newest_source(self, package: str) -> lock.Pin:
        folder = emptied(self.folder / "newest")
        self.apt("source", "--only-source", "--download-only", "--dsc-only", package, folder=folder)
        [file] = folder.iterdir()
        version = re.findall(r"(?m)^Version: (\S+)", file.read_text("utf-8"))[0]
        return lock.Pin(package, version, sha256(file))

    def newest_binary(self, package: str) -> lock.Pin:
        folder = emptied(self.folder / "newest")
        self.apt("download", package, folder=folder)
        [file] = folder.iterdir()
        return lock.Pin(package, output("dpkg-deb", "--field", file, "Version").strip(), sha256(file))

    def source(self, package: str) -> pathlib.Path:
        """Returns the folder of a locked source, with Debian's patches and Firn's. Do not change it."""
        pin, folder = lock.pin(self.source_group, package), WORK / "sources" / self.name / package
        with once(folder / "stamp", (pin, patching.texts(package))) as is_needed:
            if is_needed:
                with lock.downloading(f"{package} {pin.version}"):
                    self.apt("source", "--only-source", "--download-only", f"{package}={pin.version}",
                             folder=emptied(folder))
                [file] = folder.glob("*.dsc")
                pin.verify(file)
                run("dpkg-source", "--extract", "--no-copy", "--require-strong-checksums", file,
                    folder / "tree")
                patching.apply(package, folder / "tree")
        return folder / "tree"

    def source_component(self, package: str) -> Component:
        pin = lock.pin(self.source_group, package)
        licence = licence_in(self.source(package), ("COPYING*", "LICENS*", "NOTICE*", "debian/copyright"))
        return Component(DEBIAN, package, pin.version, pin.sha256, licence,
                         {"arch": "source", "distro": self.name}, patching.texts(package))

    def binary(self, package: str) -> pathlib.Path:
        """Returns the file of a locked binary package."""
        pin, folder = lock.pin(self.binary_group, package), self.folder / "binaries" / package
        with once(folder / "stamp", pin) as is_needed:
            if is_needed:
                with lock.downloading(f"{package} {pin.version}"):
                    self.apt("download", f"{package}={pin.version}", folder=emptied(folder))
            [file] = folder.glob("*.deb")
            pin.verify(file)
        return file

    def fetches(self, *packages: str) -> list[Fetch]:
        return [Fetch(f"fetching {package} of {self.binary_group}", functools.partial(self.binary, package))
                for package in packages]

    def unpack(self, root: pathlib.Path, package: str) -> Component:
        """Unpacks a locked binary package, without what it depends on."""
        pin, file = lock.pin(self.binary_group, package), self.binary(package)
        root.mkdir(parents=True, exist_ok=True)
        run("dpkg-deb", "--extract", file, root)
        architecture, source = output("dpkg-deb", "--show",
                                      "--showformat=${Architecture} ${source:Package}", file).split()
        return Component(DEBIAN, package, pin.version, pin.sha256,
                         licence_in(root / "usr/share/doc" / package, ["copyright"]),
                         {"arch": architecture, "distro": self.name, "upstream": source})


@functools.cache
def _suite(name: str, architecture: str) -> Suite:
    return Suite(name, architecture)


def suite(name: str, architecture: str = "amd64") -> Suite:
    return _suite(name, architecture)  # The cache would distinguish a default from the same value.
