# SPDX-License-Identifier: Apache-2.0
"""Every planted defect still fits the source, so that no refactoring drops one unnoticed."""
import pytest

from defects import ROOT, Defect, Edit, StaleDefect, plant, read_defects
from run import SEEDS_MAX, check_with_gtest


def test_every_defect_applies_and_has_a_switch():
    defects = read_defects()
    patched = "".join(plant(defects).values())
    assert defects
    for defect in defects:
        assert f'IsPlanted("{defect.name}")' in patched
        assert defect.violation
        if defect.gtest_filter:
            declared = (ROOT / defect.program.parent / "CMakeLists.txt").read_text()
            assert f"firn_test({defect.program.name}" in declared
        else:
            assert defect.found_by in SEEDS_MAX


@pytest.mark.parametrize("script, verdict", [
    ('echo a lost write; test -z "$FIRN_DEFECT"', "found by Crash.*"),
    ("echo a lost write", "does not fail with"),
    ('echo something else; test -z "$FIRN_DEFECT"', "does not fail with"),
    ("echo a lost write; false", "also fails without it")])
def test_a_program_must_fail_with_the_message_and_only_with_the_defect(tmp_path, script, verdict):
    program = tmp_path / "crash_test"
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    is_found, line = check_with_gtest(Defect("wal/a", [], str(program), "a lost write", "Crash.*"))
    assert verdict in line and is_found == verdict.startswith("found")


@pytest.mark.parametrize("file, find, count",
                         [("a.cc", "two", 2), ("a.cc", "none", 0), ("gone.cc", "one", 0)])
def test_an_edit_that_does_not_match_once_is_an_error(tmp_path, file, find, count):
    (tmp_path / "a.cc").write_text("one two two")
    defect = Defect("core/stale", [Edit(file, find, "PLANTED")], "schedules", "a stale read")
    with pytest.raises(StaleDefect, match=f"core/stale.toml: `{find}` occurs {count} times"):
        plant([defect], tmp_path)
