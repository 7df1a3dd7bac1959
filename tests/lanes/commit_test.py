# SPDX-License-Identifier: Apache-2.0
"""The commit that a build puts into `firn version`."""
import shutil
import subprocess

import pytest

from clone import ROOT


def git(folder, *words):
    return subprocess.check_output(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words],
                                   cwd=folder, text=True).strip()


@pytest.fixture(name="checkout")
def _checkout(tmp_path):
    folder = tmp_path / "a checkout"
    (folder / "cmake").mkdir(parents=True)
    shutil.copy(ROOT / ".gitattributes", folder)
    (folder / "cmake/commit.txt").write_text("$Format:%H$\n")
    (folder / "main.cc").write_text("one")
    for words in ("init", "-q"), ("add", "--all"), ("commit", "-qm", "first"):
        git(folder, *words)
    return folder


def commit_of(source):
    subprocess.run(["cmake", f"-DSOURCE={source}", f"-DOUTPUT={source}/commit.inc", "-P",
                    ROOT / "cmake/Commit.cmake"], check=True)
    return (source / "commit.inc").read_text().strip('"\n')


def test_it_follows_commits_and_changes(checkout):
    first = git(checkout, "rev-parse", "HEAD")[:12]
    assert commit_of(checkout) == first
    written = (checkout / "commit.inc").stat().st_mtime_ns
    assert commit_of(checkout) == first
    assert (checkout / "commit.inc").stat().st_mtime_ns == written
    (checkout / "main.cc").write_text("another")
    assert commit_of(checkout) == first + "-modified"
    git(checkout, "commit", "-qam", "second")
    assert commit_of(checkout) == git(checkout, "rev-parse", "HEAD")[:12] != first


def test_an_archive_keeps_its_commit(checkout, tmp_path):
    git(checkout, "archive", "-o", tmp_path / "sources.tar", "HEAD")
    shutil.unpack_archive(tmp_path / "sources.tar", tmp_path / "unpacked")
    assert commit_of(tmp_path / "unpacked") == git(checkout, "rev-parse", "HEAD")[:12]


def test_a_copy_does_not_take_the_commit_of_a_repository_around_it(checkout):
    shutil.copytree(checkout / "cmake", checkout / "copy/cmake")
    assert commit_of(checkout / "copy") == "unknown"
