# SPDX-License-Identifier: Apache-2.0
"""The licences of others' code in a release, as one text for each artifact."""
import dataclasses
import json
import pathlib
import re
from collections.abc import Iterable

import libraries
from steps import Failure
from toolchain import GCC, X86_64

FILE = "NOTICES.txt"
COMMON_LICENCES = pathlib.Path("/usr/share/common-licenses")
PREFACE = """\
Firn is licensed under the Apache License, Version 2.0. It comes with the following software of
others. The sources of a Debian package are in Debian's archive, under the name and version given.
With those and Firn's sources, `./dev release` links the program anew.
"""


@dataclasses.dataclass(frozen=True)
class Notice:
    title: str
    text: str


def from_files(title: str, files: Iterable[pathlib.Path]) -> Notice:
    texts = [file.read_text("utf-8", "replace") for file in files if file.is_file()]
    if not texts:
        raise Failure(f"found no licence of {title}")
    return Notice(title, "\n".join(texts))


def _licences(source: pathlib.Path) -> list[pathlib.Path]:
    patterns = ("COPYING*", "LICENS*", "NOTICE*", "debian/copyright")
    return [file for pattern in patterns for file in sorted(source.glob(pattern))]


def of_libraries(built: list[libraries.Library]) -> list[Notice]:
    """Also of Expat and the compiler's libraries, which everything has."""
    notices = [from_files(f"{library.package} {library.version()} (Debian)", _licences(library.source()))
               for library in built]
    [record] = libraries.expat().glob("conda-meta/expat-*.json")
    package = pathlib.Path(json.loads(record.read_text("utf-8"))["extracted_package_dir"])
    runtime = X86_64.folder / "gcc/share/licenses/gcc/RUNTIME.LIBRARY.EXCEPTION"
    return [*notices,
            from_files(f"expat {libraries.EXPAT} (conda-forge)", package.glob("info/licenses/*")),
            from_files(f"libstdc++ and libgcc {GCC} (conda-forge)",
                       [runtime, COMMON_LICENCES / "GPL-3"])]


def write(folder: pathlib.Path, notices: list[Notice]) -> None:
    """Adds the licences to which Debian's notices only refer."""
    named = {name.rstrip(".") for notice in notices
             for name in re.findall(r"/usr/share/common-licenses/([\w.-]+)", notice.text)}
    common = [from_files(f"{COMMON_LICENCES}/{name}", [COMMON_LICENCES / name])
              for name in sorted(named) if (COMMON_LICENCES / name).exists()]
    folder.mkdir(parents=True, exist_ok=True)
    (folder / FILE).write_text(
        "".join([PREFACE, "\n", *(f"  {notice.title}\n" for notice in notices),
                 *(f"\n==== {notice.title} ====\n\n{notice.text}" for notice in notices + common)]),
        encoding="utf-8")
