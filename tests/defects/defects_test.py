# SPDX-License-Identifier: Apache-2.0
"""Every planted defect still fits the source, so that no refactoring drops one unnoticed."""
import pytest

from defects import RECORD_INVARIANTS, Defect, Edit, StaleDefect, plant, read_defects
from run import SEEDS_MAX


def test_every_defect_applies_and_has_a_switch():
    defects = read_defects()
    patched = "".join(plant([*defects, RECORD_INVARIANTS]).values())
    assert defects
    for defect in defects:
        assert f'IsPlanted("{defect.name}")' in patched
        assert defect.found_by in SEEDS_MAX and defect.violation


@pytest.mark.parametrize("file, find, count",
                         [("a.cc", "two", 2), ("a.cc", "none", 0), ("gone.cc", "one", 0)])
def test_an_edit_that_does_not_match_once_is_an_error(tmp_path, file, find, count):
    (tmp_path / "a.cc").write_text("one two two")
    defect = Defect("core/stale", [Edit(file, find, "PLANTED")], "schedules", "a stale read")
    with pytest.raises(StaleDefect, match=f"core/stale.toml: `{find}` occurs {count} times"):
        plant([defect], tmp_path)
