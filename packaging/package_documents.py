# SPDX-License-Identifier: Apache-2.0
"""Writes a Debian package's copyright file and changelog.

usage: package_documents.py FOLDER PACKAGE VERSION MAINTAINER OTHERS…

OTHERS are installed packages whose code is compiled in; their notices are included. The changelog
is dated SOURCE_DATE_EPOCH, for reproducible builds.
"""
import email.utils
import gzip
import os
import pathlib
import sys
import time

LICENCE = """\
Firn, an ordered key-value store, is licensed under the Apache License, Version 2.0. On Debian its
text is in /usr/share/common-licenses/Apache-2.0.
"""
OTHERS = """
What follows are the notices of others whose code is compiled in, as Debian's packages have them.
"""


def copyright_text(others: list[str]) -> str:
    text = LICENCE + (OTHERS if others else "")
    for package in others:
        notice = pathlib.Path("/usr/share/doc", package, "copyright").read_text(encoding="utf-8")
        text += f"\n==== {package} ====\n\n{notice}"
    return text


def changelog(package: str, version: str, maintainer: str) -> str:
    seconds = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    return (f"{package} ({version}) unstable; urgency=medium\n\n  * Firn {version}.\n\n"
            f" -- {maintainer}  {email.utils.formatdate(seconds)}\n")


def main() -> None:
    folder, package, version, maintainer, *others = sys.argv[1:]
    place = pathlib.Path(folder, package)
    place.mkdir(parents=True, exist_ok=True)
    (place / "copyright").write_text(copyright_text(others), encoding="utf-8")
    (place / "changelog.gz").write_bytes(
        gzip.compress(changelog(package, version, maintainer).encode(), mtime=0))


if __name__ == "__main__":
    main()
