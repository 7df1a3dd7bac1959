# SPDX-License-Identifier: Apache-2.0
"""The lock file, which has the version and hash of each input from Debian, PyPI and npm."""
import dataclasses
import pathlib
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from steps import Failure, sha256

FILE = pathlib.Path(__file__).with_name("inputs.lock")
UPDATE = "./dev release --update-lock"
ADVICE = f"run `{UPDATE}`, and review and commit the changes to {FILE.name}"
HEADER = f"""\
# The inputs of a release of Firn: group, package, version and SHA-256. `{UPDATE}`
# writes this file. For a Debian source, the hash is that of its .dsc file, which has all other hashes.
"""


@dataclasses.dataclass(frozen=True, order=True)
class Pin:
    name: str
    version: str
    sha256: str

    def verify(self, file: pathlib.Path) -> None:
        if (found := sha256(file)) != self.sha256:
            raise Failure(f"{self.name} {self.version} differs from {FILE.name}: {file} has the SHA-256 "
                          f"{found} instead of {self.sha256}.\nA published file should never change, so "
                          f"check your mirror. If you trust the new file, {ADVICE}.")


def pins(group: str) -> list[Pin]:
    found = []
    for number, line in enumerate(FILE.read_text("utf-8").splitlines(), 1):
        if match := re.fullmatch(r"(\S+) (\S+) (\S+) ([0-9a-f]{64})", line):
            if match[1] == group:
                found.append(Pin(match[2], match[3], match[4]))
        elif line and not line.startswith("#"):
            raise Failure(f"{FILE}:{number}: expected a group, package, version and SHA-256: {ADVICE}")
    if not found:
        raise Failure(f"{FILE.name} lacks the group {group}: {ADVICE}")
    return found


def pin(group: str, name: str) -> Pin:
    for candidate in pins(group):
        if candidate.name == name:
            return candidate
    raise Failure(f"{FILE.name} lacks {name} in the group {group}: {ADVICE}")


def write(groups: Mapping[str, list[Pin]]) -> None:
    blocks = ["".join(f"{group} {each.name} {each.version} {each.sha256}\n"
                      for each in sorted(set(groups[group]))) for group in sorted(groups)]
    FILE.write_text("\n".join([HEADER, *blocks]), encoding="utf-8")


@contextmanager
def downloading(what: str) -> Iterator[None]:
    """Adds the next step to the error of a package manager."""
    try:
        yield
    except Failure as failure:
        raise Failure(f"{failure}\nCannot download {what}, which {FILE.name} requires. If the registry "
                      f"is reachable but no longer has a locked version, {ADVICE}.") from failure
