# SPDX-License-Identifier: Apache-2.0
"""The container image: the program, Debian's glibc, time zones and certificate authorities, and
BusyBox. Buildah makes it without a daemon, with the settings of packaging/Dockerfile."""
import pathlib
import shutil
from functools import partial

import debian
import program
from components import Component, Contents
from plan import Build, Step
from steps import WORK, commit_time, emptied, output, run, version
from toolchain import Machine
from tree import TREE

SUITE = debian.DEBIAN_13
LOCALE = "libc-bin"  # The image has only the locale of this package.
PACKAGES = ("base-files", "busybox-static", "ca-certificates", "libc6", "ncurses-base", "tzdata")
# The numbers that the user has in the Dockerfile's image, so that either can use the other's volume.
USER, GROUP = 100, 101


def _fill(root: pathlib.Path, machine: Machine) -> list[Component]:
    suite, tools = debian.suite(SUITE, machine.debian), emptied(WORK / "image" / LOCALE)
    others = [*(suite.unpack(root, package) for package in PACKAGES), suite.unpack(tools, LOCALE)]
    shutil.copytree(tools / "usr/lib/locale", root / "usr/lib/locale")  # For the shell's editor.
    for applet in output(*machine.emulator, root / "usr/bin/busybox", "--list").split():
        if applet != "busybox":
            (root / "usr/bin" / applet).symlink_to("busybox")
    authorities = sorted(root.glob("usr/share/ca-certificates/mozilla/*.crt"))
    files = {"etc/ssl/certs/ca-certificates.crt":
             "".join(file.read_text("utf-8").rstrip() + "\n" for file in authorities),
             "etc/passwd": "root:x:0:0::/root:/bin/sh\n"
                           f"firn:x:{USER}:{GROUP}:Firn:/var/lib/firn:/bin/false\n",
             "etc/group": f"root:x:0:\nfirn:x:{GROUP}:\n",
             "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n"}
    for name, text in files.items():
        (root / name).write_text(text, encoding="utf-8")
    shutil.copy(program.installed(machine) / "bin/firn", root / "usr/bin")
    shutil.copytree(program.installed(machine) / "share/doc/firn", root / "usr/share/doc/firn")
    (root / "usr/local/bin").mkdir(parents=True)
    (root / "usr/local/bin/etcd").symlink_to("/usr/bin/firn")
    return program.unpack_components(machine) + others


def _make(release: pathlib.Path, machine: Machine) -> Contents:
    context, storage = emptied(WORK / "image/context"), emptied(WORK / "image/storage")
    others = _fill(context / "root", machine)
    (context / "data/firn").mkdir(mode=0o700, parents=True)
    dockerfile = (TREE / "packaging/Dockerfile").read_text("utf-8")
    (context / "Containerfile").write_text(
        f"FROM scratch\nCOPY root/ /\nCOPY --chown={USER}:{GROUP} data/ /var/lib/\n"
        + dockerfile[dockerfile.index("ARG RUN_AS"):], encoding="utf-8")
    # A number lets Kubernetes verify runAsNonRoot. Only Docker's format has a health check.
    run("buildah", "--root", storage / "root", "--runroot", storage / "run", "--storage-driver=vfs",
        "build", "--format=docker", "--isolation=chroot", "--pull-never", f"--arch={machine.debian}",
        f"--timestamp={commit_time()}", f"--build-arg=RUN_AS={USER}",
        f"--tag=docker-archive:{context}/image.tar:docker.io/library/firn:{version()}", context)
    # Not compressed, because not every tool could load it then.
    file = release / f"firn-{version()}-image-{machine.name}.tar"
    shutil.move(context / "image.tar", file)
    return {file: others}


def steps(release: pathlib.Path, machine: Machine) -> list[Step]:
    return [*debian.suite(SUITE, machine.debian).fetches(*PACKAGES, LOCALE),
            Build(f"making the image for {machine.name}", partial(_make, release, machine))]
