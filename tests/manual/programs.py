# SPDX-License-Identifier: Apache-2.0
"""Saves the programs of a page, and calls those that serve HTTP."""
import contextlib
import http.client
import pathlib
import re

from pages import DOCS, HEADING_OR_BLOCK

FILE_NAME = re.compile(r"(?://|#) ([\w/]+\.\w+)\n")


def blocks(page: str) -> list[str]:
    return [code for _, _, code in HEADING_OR_BLOCK.findall((DOCS / page).read_text()) if code]


def save_files(page: str, directory: pathlib.Path) -> None:
    """Saves the blocks whose first line names a file."""
    for code in blocks(page):
        if name := FILE_NAME.match(code):
            (directory / name[1]).parent.mkdir(exist_ok=True)
            (directory / name[1]).write_text(code)


def get(port: int, path: str = "/") -> str:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as server:
        server.request("GET", path)
        return server.getresponse().read().decode()
