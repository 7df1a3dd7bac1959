# SPDX-License-Identifier: Apache-2.0
"""A coroutine that `async with` accepts without `await`."""
import types
from collections.abc import Coroutine, Generator
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING, Any


class Opening[Opened: AbstractAsyncContextManager[Any]](Coroutine[Any, Any, Opened]):
    """Await it, or use it in `async with`."""

    def __init__(self, coroutine: Coroutine[Any, Any, Opened], name: str) -> None:
        self._coroutine = coroutine
        self._opened: Opened
        self.__qualname__ = name  # Python shows it for a task, and for a forgotten await.
        setattr(coroutine, "__qualname__", name)

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._coroutine.throw(*exception)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, Opened]:
        return self._coroutine.__await__()

    async def __aenter__(self) -> Opened:
        self._opened = await self._coroutine
        await self._opened.__aenter__()
        return self._opened

    async def __aexit__(self, kind: type[BaseException] | None, exception: BaseException | None,
                        traceback: types.TracebackType | None) -> None:
        await self._opened.__aexit__(kind, exception, traceback)

    if not TYPE_CHECKING:  # A type checker would accept a plain `with`.
        def __enter__(self, *_):
            self.close()
            raise TypeError(
                f"{self.__qualname__}() cannot wait in a plain 'with': use 'async with'")

        __exit__ = __enter__
