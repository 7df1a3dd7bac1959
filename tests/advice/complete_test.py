# SPDX-License-Identifier: Apache-2.0
"""Checks that all advice is followed by a test, or leads to no write. The tests in this folder mark
what they follow, and advice.toml has the rest."""
import importlib
import pathlib
import re
import tomllib

import pytest

import finding
import user

FOLDER = pathlib.Path(__file__).parent
LISTED = tomllib.loads((FOLDER / "advice.toml").read_text("utf-8"))
ENTRIES = LISTED["no_write"] + LISTED["followed"]
HARMLESS = {remedy for entry in LISTED["no_write"] for remedy in entry.get("anywhere", ())}


@pytest.fixture(name="advice", scope="module")
def _advice():
    return finding.hints() | set(finding.examples()) | finding.runbooks()


@pytest.fixture(name="claimed", scope="module")
def _claimed(advice):
    for path in FOLDER.glob("*_test.py"):
        importlib.import_module(path.stem)
    claimed = set(user.CLAIMED)
    for entry in ENTRIES:
        claimed.update(entry.get("examples", ()))
        for place in (key for key in entry if "." in key):
            whole = [name for name in advice if name.startswith(f"{place}: ")] or [place]
            claimed.update(whole if entry[place] == "all" else
                           (f"{place}: {name}" for name in entry[place]))
    return claimed


def is_harmless(name):
    if name in finding.examples():
        return HARMLESS.issuperset(finding.commands_in(name) or [name])
    place, _, remedy = name.partition(": ")
    return not place.endswith(".md") and remedy in HARMLESS


def test_all_advice_is_followed_or_leads_to_no_write(advice, claimed):
    missing = sorted(name for name in advice - claimed if not is_harmless(name))
    assert not missing, "\n".join(["follow this advice in a test, or list it in advice.toml:", *missing])


def test_nothing_is_listed_that_firn_no_longer_advises(advice, claimed):
    stale = sorted(claimed - advice)
    assert not stale, "\n".join(["remove this from advice.toml or from its test:", *stale])


def test_each_entry_has_a_reason_or_a_test_that_exists():
    for entry in LISTED["no_write"]:
        assert entry["reason"] and "all" not in entry.values(), entry
    for entry in LISTED["followed"]:
        path, name = entry["by"].split("::")
        assert re.search(rf"def {name}\(", (FOLDER.parent / path).read_text("utf-8")), entry["by"]
        assert "anywhere" not in entry and not any(
            names == "all" and not place.endswith(".md") for place, names in entry.items()), entry


def test_a_hint_is_found_in_a_string_but_not_in_a_comment_or_a_declaration(tmp_path):
    (tmp_path / "a.cc").write_text("""// Run "firn repair now".
        Flag("--quiet", '"'); Fail("firn put: damaged; run 'firn "
                                   "user add' with --force");""")
    (tmp_path / "a.py").write_text('"""Run firn repair."""\nfail(f"{path}: pass --create")')
    (tmp_path / "a.js").write_text("// --quiet\nfail('run firn load', `${path}: add --yes`)")
    assert [[remedy for text in finding.messages(str(tmp_path / name))
             for remedy in finding.remedies_in(text)] for name in ("a.cc", "a.py", "a.js")] == [
        ["firn user add", "--force"], ["--create"], ["firn load", "--yes"]]
