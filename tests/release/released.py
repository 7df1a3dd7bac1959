# SPDX-License-Identifier: Apache-2.0
"""The release folder, and a user who has it on a minimal Debian."""
import os
import pathlib
import shutil

import rows
from bare_debian import run
from pages import sections

RELEASE = pathlib.Path(os.environ["FIRN_RELEASE"])
DIST = pathlib.Path(os.environ["FIRN_DIST"])  # Has the compilers and Pythons that made it.
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
COMPILERS = ("cc", "c++", "gcc", "g++", "clang", "cmake", "make")


def released(pattern):
    [file] = RELEASE.glob(pattern)
    return file


def sysroot(machine):
    """glibc 2.28, and nothing else."""
    return DIST / machine / f"gcc/{machine}-conda-linux-gnu/sysroot"


# Runs a program for arm64 with that glibc, and with an old processor's instructions only.
EMULATOR = "qemu-aarch64", "-cpu", "cortex-a53", "-L", str(sysroot("aarch64"))


class User:
    """Works in /project, which has the release and the programs of rows.py."""

    def __init__(self, system, *packages):
        self.system, self.folder = system, system.root / "project"
        shutil.copytree(rows.PROGRAMS, self.folder)
        run("cp", "--archive", "--reflink=auto", RELEASE, self.folder / "release")
        if packages:
            system.run("apt-get", "update")
            system.install(*packages)
            if (system.root / CERTIFICATES[1:]).exists():  # The host may reach registries by a proxy.
                shutil.copy(CERTIFICATES, system.root / CERTIFICATES[1:])

    def shell(self, commands, **environment):
        """Runs in the caller's network."""
        return self.system.run("bash", "-ec", f"cd /project; {commands}",
                               environment={"NODE_EXTRA_CA_CERTS": CERTIFICATES, "PIP_CERT": CERTIFICATES,
                                            **environment})

    def follow(self, heading):
        return self.shell(sections("install.md")[heading])

    def compilers(self):
        return self.shell(f"command -v {' '.join(COMPILERS)} || true").split()
