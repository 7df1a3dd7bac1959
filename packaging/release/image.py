# SPDX-License-Identifier: Apache-2.0
"""The container image: the program, Debian's glibc, time zones and certificate authorities, and
BusyBox. Buildah makes it without a daemon, with the settings of packaging/Dockerfile."""
import pathlib
import shutil

import debian
import notices
import program
from steps import WORK, commit_time, emptied, output, run, say, version
from toolchain import X86_64
from tree import TREE

PACKAGES = ("base-files", "busybox-static", "ca-certificates", "libc6", "ncurses-base", "tzdata")
# The numbers that the user has in the Dockerfile's image, so that either can use the other's volume.
USER, GROUP = 100, 101


def _fill(root: pathlib.Path) -> list[notices.Notice]:
    versions = debian.suite(debian.DEBIAN_13).unpack(root, *PACKAGES)
    tools = emptied(WORK / "image/libc-bin")
    debian.suite(debian.DEBIAN_13).unpack(tools, "libc-bin")
    shutil.copytree(tools / "usr/lib/locale", root / "usr/lib/locale")  # For the shell's editor.
    for applet in output(root / "usr/bin/busybox", "--list").split():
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
    shutil.copy(program.INSTALLED / "bin/firn", root / "usr/bin")
    shutil.copytree(program.INSTALLED / "share/doc/firn", root / "usr/share/doc/firn")
    (root / "usr/local/bin").mkdir(parents=True)
    (root / "usr/local/bin/etcd").symlink_to("/usr/bin/firn")
    return [notices.from_files(f"{name} {number} (Debian; only in the image)",
                               [root / "usr/share/doc" / name / "copyright"])
            for name, number in versions.items()]


def make(release: pathlib.Path) -> list[notices.Notice]:
    say("making the image")
    context, storage = emptied(WORK / "image/context"), emptied(WORK / "image/storage")
    others = _fill(context / "root")
    (context / "data/firn").mkdir(mode=0o700, parents=True)
    dockerfile = (TREE / "packaging/Dockerfile").read_text("utf-8")
    (context / "Containerfile").write_text(
        f"FROM scratch\nCOPY root/ /\nCOPY --chown={USER}:{GROUP} data/ /var/lib/\n"
        + dockerfile[dockerfile.index("ARG RUN_AS"):], encoding="utf-8")
    # A number lets Kubernetes verify runAsNonRoot. Only Docker's format has a health check.
    run("buildah", "--root", storage / "root", "--runroot", storage / "run", "--storage-driver=vfs",
        "build", "--format=docker", "--isolation=chroot", "--pull-never",
        f"--timestamp={commit_time()}", f"--build-arg=RUN_AS={USER}",
        f"--tag=docker-archive:{context}/image.tar:docker.io/library/firn:{version()}", context)
    # Not compressed, because not every tool could load it then.
    shutil.move(context / "image.tar", release / f"firn-{version()}-image-{X86_64.name}.tar")
    return others
