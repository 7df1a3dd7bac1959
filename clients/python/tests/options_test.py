# SPDX-License-Identifier: Apache-2.0
"""Every row of the table of options is a keyword argument."""
import pathlib
import re
from collections.abc import Callable
from typing import Any

import pytest

import firn

LIST = pathlib.Path(__file__).resolve().parents[3] / "tests/compat/options.golden"
ROWS = [line.split() for line in LIST.read_text().split("----")[1].strip().splitlines()]
VALUE_OF: dict[str, Callable[[Any], object]] = {
    "boolean": lambda text: text == "true", "unsigned": int, "signed": int, "real": float,
    "duration": lambda text: int(text) / 1000, "enum": str, "string": str}


@pytest.fixture(name="opener", scope="module")
def _opener(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., None]:
    """Opens and closes a database in the way that a scope names."""
    folder = tmp_path_factory.mktemp("options")
    ways: dict[str, Callable[..., firn.Database]] = {
        "all": lambda **options: firn.open(folder / "plain", **{"in_memory": True} | options),
        "archive": lambda **options: firn.open(folder / "db", archive=folder / "store", **options),
        "reader": lambda **options: firn.open_reader(folder / "db", **options),
        "archive_reader": lambda **options: firn.open_archive_reader(folder / "store", **options)}
    with ways["archive"]() as database:
        database["key"] = "value"
    return lambda scope, **options: ways[scope](**options).close()


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row[0])
def test_option_takes_values_of_its_type(opener: Callable[..., None], row: list[str]) -> None:
    name, kind, scope, default, *allowed = row
    for text in allowed if kind == "enum" else [default]:
        opener(scope, **{name: None if text == "-" else VALUE_OF[kind](text)})
    with pytest.raises(TypeError):
        opener(scope, **{name: object()})
    if scope != "all":
        with pytest.raises(TypeError, match=f"unknown option '{name}'"):
            opener("reader" if scope == "archive" else "archive", **{name: 1})
    if allowed and kind != "enum":  # The message shows what the engine has received.
        excess = (float if kind == "real" else int)(allowed[1]) + 1000
        value = bytes(int(excess)) if kind == "string" else VALUE_OF[kind](excess)
        with pytest.raises(firn.InvalidArgument, match=re.escape(f"{name} is {excess:.17g}")):
            opener(scope, **{name: value})


def test_a_restore_takes_options(tmp_path: pathlib.Path) -> None:
    with pytest.raises(firn.InvalidArgument, match="background_threads is 1025"):
        firn.restore_archive(tmp_path / "store", tmp_path / "db", background_threads=1025)


def test_databases_share_resources(tmp_path: pathlib.Path) -> None:
    resources = firn.Resources(64 << 20, background_threads=2)
    with firn.open(tmp_path / "db", resources=resources) as database:
        database["key"] = "value"
        with firn.open(tmp_path / "other", resources=resources) as other:
            del resources
            other.update(database)
            assert other == database
    with pytest.raises(firn.InvalidArgument, match="1025"):
        firn.open(tmp_path / "db", resources=firn.Resources(64 << 20, 1025))
    with pytest.raises(TypeError, match="firn.Resources"):
        firn.open(tmp_path / "db", resources=64 << 20)
