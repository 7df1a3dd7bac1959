# SPDX-License-Identifier: Apache-2.0
"""The packages, the manual and the fixtures agree about the versions of releases."""
import json
import pathlib
import re

import releases
from released_manual import EDITS, take_upgrade_steps

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
VERSION = re.search(r"project\(firn VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
RELEASES = re.findall(r"(?m)^\| (\d\S+) \| ([^|]+) \|",
                      (ROOT / "docs/internals/releasing.md").read_text())
# The tree keeps the version of the last release until the next one is prepared.
RELEASED = [(version, commit) for version, commit in RELEASES if commit != "this tree"]


def test_every_copy_of_the_version_is_current():
    assert RELEASES[0][0] == VERSION and RELEASED in (RELEASES, RELEASES[1:])
    assert json.loads((ROOT / "clients/node/package.json").read_text())["version"] == VERSION
    assert f'\nversion = "{VERSION}"\n' in (ROOT / "clients/rust/Cargo.toml").read_text()
    assert f"\nversion: {VERSION}\nappVersion: {VERSION}\n" in (ROOT / "packaging/chart/Chart.yaml").read_text()
    for crate in ("clients/rust", "bench/rust", "tests/scenarios/agents/rust"):
        assert f'name = "firn"\nversion = "{VERSION}"\n' in (ROOT / crate / "Cargo.lock").read_text()
    assert f"version {VERSION}" in (ROOT / "README.md").read_text()


def test_the_manual_lists_every_release():
    listed = re.findall(r"(?m)^\| (\d+\.\S+) \|", (ROOT / "CHANGELOG.md").read_text())
    assert listed == [version for version, _ in RELEASES]


def test_every_release_has_fixtures_and_an_upgrade_test():
    assert dict(RELEASED) == releases.RELEASES
    for version, _ in RELEASED:
        for kind, reader in (("engine", "stored_test.cc"), ("server", "server_test.py")):
            assert (HERE / f"{kind}-{version}.tar.xz").exists()
            assert f'"{kind}-{version}"' in (HERE / reader).read_text()


def test_the_last_release_is_in_the_release_check_and_the_first_upgrade() -> None:
    version, commit = RELEASED[0]
    assert (version, commit) == (releases.LAST_RELEASE, releases.LAST_COMMIT)
    assert (HERE / f"cluster-{version}.tar.xz").exists()
    assert "build(LAST_RELEASE)" in (ROOT / "tests/cluster/upgrade_test.py").read_text()


def test_each_step_that_the_released_manual_needs_is_a_break_in_the_changelog(tmp_path):
    take_upgrade_steps(releases.extract(releases.LAST_RELEASE, tmp_path))
    unreleased = (ROOT / "CHANGELOG.md").read_text().split(f"\n## {releases.LAST_RELEASE}\n")[0]
    breaks = re.findall(r"(?m)^\| (.+?) \| .+? \| .+? \|$", unreleased.partition("\n## Unreleased\n")[2])
    for step in EDITS.get("step", ()):
        assert sum(change.startswith(step["change"]) for change in breaks) == 1, step
    for wording in EDITS.get("wording", ()):
        assert re.match(r"firn [a-z ]+: ", wording["old"]), f"only a message is a wording: {wording}"


def test_the_benchmarks_run_the_last_release() -> None:
    version, commit = RELEASED[0]
    assert f'COMMIT = "{version}", "{commit}"' in (ROOT / "bench/figures/previous.py").read_text()


def test_options_gain_no_field():
    header = (ROOT / "include/firn/options.h").read_text()
    body = re.search(r"(?ms)^struct Options \{$(.*?)^\};", header)[1]
    (tag,) = set(re.findall(r'abi_tag\("(\w+)"\)', (ROOT / "include/firn/database.h").read_text()))
    fields = re.findall(r"(?m)^ +[\w:<>]+ \w+(?: = .*|\{.*\});$", body)
    assert (tag, len(fields)) == ("v3", 25), "follow docs/internals/options.md"
