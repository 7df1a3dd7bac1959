# SPDX-License-Identifier: Apache-2.0
"""Firn's changes to the sources of others, which are the files patches/PACKAGE/*.patch."""
import pathlib

from steps import Failure, run

FOLDER = pathlib.Path(__file__).with_name("patches")


def patches(package: str) -> list[pathlib.Path]:
    return sorted((FOLDER / package).glob("*.patch"))


def texts(package: str) -> tuple[str, ...]:
    return tuple(patch.read_text("utf-8") for patch in patches(package))


def apply(package: str, source: pathlib.Path) -> None:
    """The lines of a patch may have moved, but none of them may have changed."""
    for patch in patches(package):
        try:
            run("patch", "--strip=1", "--fuzz=0", "--forward", "--batch", "--no-backup-if-mismatch",
                "--input", patch, folder=source)
        except Failure as failure:
            raise Failure(f"{failure}\n{patch} no longer applies. Delete it if {package} now has the fix, "
                          "or else adapt it.") from failure
