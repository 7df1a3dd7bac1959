# SPDX-License-Identifier: Apache-2.0
"""The software of others inside a release's files. Both the notices and the SBOMs list it."""
import dataclasses
import pathlib
import urllib.parse
from collections.abc import Iterable

from steps import Failure

COMMON_LICENCES = pathlib.Path("/usr/share/common-licenses")
DEBIAN, CONDA, PYPI, NPM = "Debian", "conda-forge", "PyPI", "npm"
PURL_TYPES = {DEBIAN: "deb/debian", CONDA: "conda", PYPI: "pypi", NPM: "npm"}


@dataclasses.dataclass(frozen=True)
class Component:
    registry: str
    name: str
    version: str
    sha256: str | None  # A package that is installed on the build machine has none.
    licence: str  # The whole text.
    qualifiers: dict[str, str] = dataclasses.field(default_factory=dict)  # For the package URL.
    patches: tuple[str, ...] = ()
    package: str | None = None  # The registry's name for it, if that differs.

    @property
    def title(self) -> str:
        return f"{self.name} {self.version} ({self.registry})"

    @property
    def purl(self) -> str:
        path = urllib.parse.quote(f"{self.package or self.name}@{self.version}", safe="@:")
        query = urllib.parse.urlencode(sorted(self.qualifiers.items()))
        return f"pkg:{PURL_TYPES[self.registry]}/{path}" + (f"?{query}" if query else "")


Contents = dict[pathlib.Path, list[Component]]  # For each of some files of the release.


def licence_in(folder: pathlib.Path, patterns: Iterable[str] = ("LICENS*",)) -> str:
    texts = [file.read_text("utf-8", "replace")
             for pattern in patterns for file in sorted(folder.glob(pattern)) if file.is_file()]
    if not texts:
        raise Failure(f"found no licence in {folder}")
    return "\n".join(texts)
