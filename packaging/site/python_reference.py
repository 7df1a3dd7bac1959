# SPDX-License-Identifier: Apache-2.0
"""Adjusts what Griffe, the parser behind mkdocstrings, finds in the Python package."""
import copy
from typing import Any

import griffe


class Adjustments(griffe.Extension):  # type: ignore[misc]
    def on_class_members(self, *, cls: griffe.Class, **_: Any) -> None:
        # A stub's overloads have no implementation, so Griffe would leave their method out.
        for name, overloads in cls.overloads.items():
            if overloads:
                method = copy.copy(overloads[0])
                method.overloads = list(overloads)
                cls.set_member(name, method)
        # SyncClient assigns its methods, and says that Client describes them.
        for name, attribute in list(cls.attributes.items()):
            if str(attribute.value).startswith(("_blocking(", "_iterating(")):
                cls.del_member(name)
