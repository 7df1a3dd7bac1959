# SPDX-License-Identifier: Apache-2.0
"""Calls about files and callbacks work on a directory. A cluster says that it lacks them. Go has
none of them."""
import contextlib
import pathlib

import pytest

import firn
from agent import EMBEDDING_LANGUAGES, Agent, Code, fails
from cluster import Cluster


def only_on_a_directory(location: str) -> contextlib.AbstractContextManager[None]:
    if location.startswith("firn://"):
        return fails(Code.UNSUPPORTED, "on a cluster")
    return contextlib.nullcontext()


@pytest.mark.parametrize("language", EMBEDDING_LANGUAGES)
def test_maintenance_needs_a_directory(db: Agent, location: str, tmp_path: pathlib.Path) -> None:
    db.put("key", "1")
    for command in "compact", "verify":
        with only_on_a_directory(location):
            db.call(command)
    for command in "checkpoint", "backup":
        with only_on_a_directory(location):
            db.call(command, tmp_path / command)
            assert any((tmp_path / command).iterdir())
    assert db.get("key") == "1"


@pytest.mark.parametrize("language", EMBEDDING_LANGUAGES)
def test_bulk_loads_need_a_directory(db: Agent, location: str) -> None:
    with only_on_a_directory(location):
        db.call("bulk_load", "a", "1", "b", "2")
        assert db.scan() == [("a", "1"), ("b", "2")]


@pytest.mark.parametrize("language", ["cpp", "c", "rust"])  # The others have no callbacks.
def test_merge_operators_and_filters_need_a_directory(agent: Agent, location: str) -> None:
    with only_on_a_directory(location):
        agent.open(location, "callbacks")
        agent.put("filtered", "")
        agent.call("merge", "merged", "operand")
        agent.call("compact")
        assert agent.scan() == [("merged", "operand")]


@pytest.mark.parametrize("language", EMBEDDING_LANGUAGES)
def test_rotation_replaces_the_key_of_an_archive(agent: Agent, tmp_path: pathlib.Path) -> None:
    archive, old, new = tmp_path / "archive", bytes(range(32)), bytes(range(32, 64))
    with firn.open(tmp_path / "db", archive=archive, archive_key=old) as db:
        db["key"] = "1"
    agent.call("rotate_key", archive, old.decode(), new.decode())
    assert firn.list_archive(archive, archive_key=new)
    with pytest.raises(firn.InvalidArgument):
        firn.list_archive(archive, archive_key=old)


@pytest.mark.parametrize("language", ["go"])
def test_go_says_that_it_has_no_directory_and_no_mirror(agent: Agent, by_cluster: Cluster,
                                                        tmp_path: pathlib.Path) -> None:
    with fails(Code.UNSUPPORTED, "opens no directory"):
        agent.open(str(tmp_path / "db"))
    assert not any(tmp_path.iterdir())
    with fails(Code.UNSUPPORTED, "keeps no mirror"):
        agent.open(f"{by_cluster.url}&mirror=1s")
