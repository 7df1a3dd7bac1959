# SPDX-License-Identifier: Apache-2.0
"""Errors with advice, for the syntax that only a blocking handle supports."""
from collections.abc import Callable
from typing import NoReturn


def _refusal(text: str) -> Callable[..., NoReturn]:
    def refuse(self: object, *_: object) -> NoReturn:
        raise TypeError(f"a firn.aio.{type(self).__name__} {text}")
    return refuse


def refuses[Class: type](**texts: str) -> Callable[[Class], Class]:
    """Makes each special method raise TypeError. Type checkers do not see these methods, so they
    report the mistake too."""
    def add(kind: Class) -> Class:
        for name, text in texts.items():
            setattr(kind, f"__{name}__", _refusal(text))
        return kind
    return add


WITH = "cannot wait in a plain 'with': use 'async with'"
FOR = "cannot wait in a plain iteration: use 'async for'"
PICKLE = "cannot be pickled or copied: call firn.aio.open in the process that needs it"
