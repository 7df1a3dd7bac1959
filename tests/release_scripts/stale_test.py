# SPDX-License-Identifier: Apache-2.0
"""A release never names other sources or patches than those that it was built from."""
import dataclasses
import shutil

import pytest

import debian
import libraries
import lock
import main
import patching
import toolchain
import tree
from components import DEBIAN, Component
from plan import Build
from steps import SOURCE, Failure, emptied

LOCK = lock.FILE.relative_to(SOURCE)
PATCH = patching.FOLDER.relative_to(SOURCE) / "demo/fix.patch"


@pytest.mark.parametrize("change", [{"sha256": "new"}, {"patches": ("new",)}])
@pytest.mark.parametrize("package, rebuilt", [("curl", ["curl"]), ("fmtlib", ["fmtlib", "spdlog"])])
def test_a_changed_source_rebuilds_the_libraries_with_its_code(tmp_path, monkeypatch, change, package, rebuilt):
    old, changed, built = Component(DEBIAN, "demo", "1.0", "old", "Free"), {}, []
    monkeypatch.setattr(toolchain, "WORK", tmp_path)
    monkeypatch.setattr(debian.Suite, "source_component", lambda _, name: changed.get(name, old))
    monkeypatch.setattr(libraries, "_build", lambda _, library: built.append(library.package))

    def build_all():
        built.clear()
        for library in libraries.ENGINE + libraries.PROGRAM:
            libraries._provide(toolchain.X86_64, library)
        return built

    build_all()
    changed[package] = dataclasses.replace(old, **change)
    assert build_all() == rebuilt


@pytest.fixture(name="checkout")
def _checkout(tmp_path, monkeypatch):
    """Has a lock file and a patch, which are already copied."""
    checkout = tmp_path / "checkout"
    emptied(checkout / "cmake")
    emptied(checkout / PATCH.parent)
    for name in LOCK, PATCH, "LICENSE":
        (checkout / name).write_text("old")
    copy = shutil.copytree(checkout, tmp_path / "tree")
    for module in main, tree:
        monkeypatch.setattr(module, "SOURCE", checkout)
        monkeypatch.setattr(module, "TREE", copy)
    monkeypatch.setattr(main, "WORK", checkout / "dist")
    monkeypatch.setattr(main, "UNFINISHED", checkout / "dist/unfinished")
    for function in "refresh", "output", "commit_time":  # These need git.
        monkeypatch.setattr(main, function, lambda *_: "0")
    return checkout


def release(monkeypatch, build):
    monkeypatch.setattr(main, "PARTS", {"demo": lambda _: [Build("building", build)]})
    main.make(["demo"])


@pytest.mark.parametrize("name", [LOCK, PATCH], ids=["lock", "patch"])
def test_a_change_during_the_build_leaves_no_release(checkout, monkeypatch, name):
    def edit():
        (checkout / name).write_text("new")

    release(monkeypatch, lambda: None)
    assert list(main.WORK.glob("firn-*"))
    with pytest.raises(Failure, match=f"{name}.*has changed"):
        release(monkeypatch, edit)
    assert not list(main.WORK.glob("firn-*"))


def test_an_untracked_patch_fails_before_the_build(checkout, monkeypatch):
    (checkout / PATCH.with_name("new.patch")).write_text("new")
    with pytest.raises(Failure, match="new.patch is not tracked"):
        release(monkeypatch, lambda: pytest.fail("the build began"))
