# SPDX-License-Identifier: Apache-2.0
"""A stored archive with a rewind restores both of its histories.

The node's disk was copied after it wrote "shared". It wrote "abandoned", went back to the copy, and
wrote "current" and "newest". The abandoned history is the longer one. moments.json names the states."""
import json
import pathlib
import tarfile

import pytest

from archiving import restored, spans
from program import run


@pytest.fixture(name="archive")
def unpacked(tmp_path: pathlib.Path) -> pathlib.Path:
    with tarfile.open(pathlib.Path(__file__).with_name("server-rewind-690db89.tar.xz")) as stored:
        stored.extractall(tmp_path)
    return tmp_path / "archive"


def moment_of(archive: pathlib.Path, state: str, flag: str) -> tuple[str, object]:
    return flag, json.loads(archive.with_name("moments.json").read_text())[state][flag]


def test_its_newest_state_is_that_of_the_current_history(archive: pathlib.Path) -> None:
    run("archive", "verify", archive)
    assert spans(archive)[-1]["cause"] == "directory behind the archive"
    assert restored(archive.with_name("node"), archive) == ({"k": "newest"}, {"k": "newest"})


@pytest.mark.parametrize("state, flag", [("shared", "--at"), ("abandoned", "--at"),
                                         ("current", "--at"), ("current", "--revision")])
def test_it_restores_both_histories(archive: pathlib.Path, state: str, flag: str) -> None:
    found = restored(archive.with_name("node"), archive, *moment_of(archive, state, flag))
    assert found == ({"k": state}, {"k": state})


@pytest.mark.parametrize("state, flag, reason", [
    ("abandoned", "--revision", "revisions may have been reused"),
    ("abandoned", "--etcd-revision", "revisions may have been reused"),
    ("gap", "--at", "in a gap of the history")])
def test_it_refuses_abandoned_revisions_and_the_gap(archive: pathlib.Path, state: str, flag: str,
                                                    reason: str) -> None:
    assert reason in run("restore", archive, *moment_of(archive, state, flag),
                         "--data", archive.with_name("data"), exit_code=1).stderr
