# SPDX-License-Identifier: Apache-2.0
"""Inputs must match the lock file, and patches their sources. A folder stands in for each registry."""
import dataclasses
import shutil

import pytest

import debian
import lock
import npm_inputs
import patching
import pypi
from steps import Failure, emptied, run

PATCH = "--- a/code\n+++ b/code\n@@ -1,3 +1,3 @@\n before\n-bug\n+fix\n after\n"
DIFFERS = r"(?s)demo 1.0 differs from inputs.lock.*--update-lock"


@pytest.fixture(autouse=True)
def _private_lock_and_patch(tmp_path, monkeypatch):
    monkeypatch.setattr(lock, "FILE", tmp_path / "inputs.lock")
    monkeypatch.setattr(patching, "FOLDER", tmp_path / "patches")
    (emptied(patching.FOLDER / "demo") / "fix.patch").write_text(PATCH)


class LocalSuite(debian.Suite):
    """Has version 1.0 of the source package `demo`, which it also locks."""

    def __init__(self, code="moved\nbefore\nbug\nafter\n"):
        super().__init__("stable", "arm64")
        self.mirror = emptied(self.folder / "mirror")
        tree = self.folder / "demo"
        emptied(tree / "debian/source")
        files = {"code": code, "debian/source/format": "3.0 (native)\n", "debian/copyright": "Free",
                 "debian/control": "Source: demo\n\nPackage: demo\nArchitecture: all\n",
                 "debian/changelog": "demo (1.0) stable; urgency=low\n\n  * Demo.\n\n"
                                     " -- A <a@example.org>  Thu, 01 Jan 2026 00:00:00 +0000\n"}
        for name, text in files.items():
            (tree / name).write_text(text)
        run("dpkg-source", "--build", tree, folder=self.mirror)
        self.pin = self.newest_source("demo")
        self.relock()

    def relock(self, **changes):
        lock.write({self.source_group: [dataclasses.replace(self.pin, **changes)]})

    def apt(self, *words, folder):
        if words[-1] not in ("demo", "demo=1.0"):
            raise Failure("no such version")
        for file in self.mirror.glob("*.dsc" if "--dsc-only" in words else "*"):
            shutil.copy(file, folder)


def test_a_source_is_patched_again_when_its_patch_changes():
    suite = LocalSuite()
    assert (suite.source("demo") / "code").read_text() == "moved\nbefore\nfix\nafter\n"
    assert suite.source_component("demo").patches == (PATCH,)
    (patching.FOLDER / "demo/fix.patch").write_text(PATCH.replace("fix", "better"))
    assert "better" in (suite.source("demo") / "code").read_text()


@pytest.mark.parametrize("code", ["before\nfix\nafter\n", "before\nother\nafter\n", "other\nbug\nafter\n"])
def test_a_stale_patch_fails_every_run(code):
    suite = LocalSuite(code)
    for _ in range(2):
        with pytest.raises(Failure, match="fix.patch no longer applies"):
            suite.source("demo")


@pytest.mark.parametrize("changes, error", [
    ({"sha256": "0" * 64}, DIFFERS),
    ({"version": "0.9"}, "Cannot download demo 0.9.*--update-lock"),
    ({"name": "other"}, "lacks demo in the group debian/stable/source.*--update-lock"),
    ({"sha256": "short"}, "inputs.lock:4: expected")])
def test_a_source_must_match_the_lock_even_after_an_earlier_download(changes, error):
    suite = LocalSuite()
    suite.source("demo")
    suite.relock(**changes)
    with pytest.raises(Failure, match=error):
        suite.source("demo")


def test_the_hash_of_a_source_covers_its_archive():
    suite = LocalSuite()
    [archive] = suite.mirror.glob("*.tar.*")
    archive.write_bytes(archive.read_bytes()[::-1])
    with pytest.raises(Failure, match="has checksum"):
        suite.source("demo")


def test_changed_binary_packages_wheels_and_headers_are_refused(tmp_path, monkeypatch):
    wheel = tmp_path / "Demo-1.0-py3-none-any.whl"
    wheel.write_text("changed")
    suite, tools = debian.Suite("stable", "arm64"), pypi.Tools("tools", "true", ("demo",))
    monkeypatch.setattr(suite, "apt", lambda *_, folder: shutil.copy(wheel, folder / "demo.deb"))
    monkeypatch.setattr(pypi.Tools, "_download", lambda *_: [wheel])
    monkeypatch.setattr(npm_inputs, "_download", lambda *_: ("1.0", wheel))
    lock.write({group: [lock.Pin("demo", "1.0", "0" * 64)]
                for group in (suite.binary_group, tools.group, npm_inputs.GROUP)})
    for fetch in (lambda: suite.binary("demo"), tools.provide, lambda: npm_inputs.provide("demo")):
        with pytest.raises(Failure, match=DIFFERS):
            fetch()
