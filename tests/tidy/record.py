# SPDX-License-Identifier: Apache-2.0
"""A committed file that tells a clean clone which files have passed a slow check."""

import hashlib
import pathlib
from collections.abc import Iterable


class Record:
    """Has a line for each file that passed, with a digest of all that the result depends on."""

    def __init__(self, path: pathlib.Path, title: str, inputs: dict[str, list[bytes]]) -> None:
        self.path = path
        self.title = f"# {title} ./dev lint writes this file; commit it."
        self.lines = {name: f"{name} {digest(*texts)}" for name, texts in inputs.items()}

    def read(self) -> set[str]:
        """The files that have passed as they are now."""
        text = self.path.read_text(encoding="utf-8") if self.path.exists() else ""
        recorded = set(text.splitlines())
        return {name for name, line in self.lines.items() if line in recorded}

    def write(self, passed: Iterable[str]) -> None:
        draft = self.path.with_name(f"{self.path.name}.draft")
        lines = sorted(self.lines[name] for name in passed)
        draft.write_text("\n".join([self.title, *lines, ""]), encoding="utf-8")
        draft.replace(self.path)


def digest(first: bytes, *others: bytes) -> str:
    whole = hashlib.sha256(first)
    for text in others:
        whole.update(hashlib.sha256(text).digest())
    return whole.hexdigest()[:16]
