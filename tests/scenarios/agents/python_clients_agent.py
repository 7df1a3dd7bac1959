# SPDX-License-Identifier: Apache-2.0
"""The agent for Python's other clients. Its argument is aio, Client or SyncClient. It has only the
requests of ../agent.py that ../lasting_test.py makes."""
import asyncio
import contextlib
import pathlib
import sys
import traceback
import urllib.parse
from collections.abc import Iterable
from typing import Any

import firn
from python_agent import reply, requests


def arguments_of(url: str) -> dict[str, Any]:
    """The arguments of firn.Client that mean the same as a URL."""
    parts = urllib.parse.urlsplit(url)
    query = dict(urllib.parse.parse_qsl(parts.query))
    files = [pathlib.Path(query[name]) for name in ("ca", "cert", "key") if name in query]
    return {"endpoints": parts.netloc.rpartition("@")[2].split(","),
            "timeout": float(query["timeout"]), "tls": firn.Tls(*files) if files else None,
            "user": parts.username or "", "password": parts.password or ""}


class Rpcs:
    """Gives a Client or a SyncClient the methods of a database of firn.aio."""

    def __init__(self, client: Any) -> None:
        self._client = client

    async def _call(self, name: str, **fields: bytes) -> Any:
        method = getattr(self._client, name)
        if isinstance(self._client, firn.Client):
            return await method(**fields)
        return await asyncio.to_thread(method, **fields)

    async def put(self, key: bytes, value: bytes) -> None:
        await self._call("Put", key=key, value=value)

    async def get(self, key: bytes) -> bytes | None:
        response = await self._call("Get", key=key)
        return response.value if response.found else None

    async def close(self) -> None:
        await self._call("close")


class Agent:
    def __init__(self, kind: str) -> None:
        self._kind = kind
        self._db: Any = None
        self._gets: list[asyncio.Future[Any]] = []

    async def _open(self, url: str) -> Any:
        if self._kind != "aio":
            return Rpcs(getattr(firn, self._kind)(**arguments_of(url)))
        from firn import aio
        return await aio.open(url)

    async def execute(self, command: str, words: list[bytes]) -> Iterable[object]:
        match command:
            case "open":
                self._db = await self._open(words[0].decode())
            case "put":
                await self._db.put(words[2], words[3])
            case "get":
                return [await self._db.get(words[2])]
            case "start_get":
                self._gets.append(asyncio.ensure_future(self._db.get(words[0])))
            case "close":
                if self._db is not None:
                    await self._db.close()
                while self._gets:
                    with contextlib.suppress(firn.FirnError):
                        await self._gets.pop()
            case _:
                raise ValueError(f"unknown command {command}")
        return []


async def main() -> None:
    agent, lines = Agent(sys.argv[1]), requests()
    while request := await asyncio.to_thread(next, lines, None):
        try:
            reply("ok", *await agent.execute(request[0], [bytes(word or b"") for word in request[1]]))
        except (firn.FirnError, ImportError) as error:
            reply("error", type(error).__name__, traceback.format_exc(), None)


if __name__ == "__main__":
    asyncio.run(main())
