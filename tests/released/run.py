# SPDX-License-Identifier: Apache-2.0
"""usage: run.py RELEASE COMMIT SUITE

Runs a suite of a release from git's history against this build. Exactly the tests that
cannot_pass.toml names must fail, so that the list cannot outlive its reasons."""
import pathlib
import subprocess
import sys
import tempfile
import tomllib

from clone import ROOT
from suites import SUITES, Outcomes

CANNOT_PASS = pathlib.Path(__file__).with_name("cannot_pass.toml")


def listed_tests(release: str, suite: str) -> set[str]:
    entries = tomllib.loads(CANNOT_PASS.read_text("utf-8")).get(suite, [])
    return {test for entry in entries if entry["release"] == release and entry["reason"]
            for test in entry["tests"]}


def complaints(outcomes: Outcomes, listed: set[str]) -> list[str]:
    failed = {name for name, has_passed in outcomes.items() if not has_passed}
    return ([f"FAIL {name}" for name in sorted(failed - listed)] +
            [f"FAIL {name} is in {CANNOT_PASS.name}, but did not fail"
             for name in sorted(listed - failed)])


def main(release: str, commit: str, suite: str) -> int:
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], check=False,
                             capture_output=True)
    if archive.returncode != 0:
        print(f"# SKIP this clone does not have the commit {commit}")
        return 0
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["tar", "-xm", "-C", folder], input=archive.stdout, check=True)
        outcomes = SUITES[suite](pathlib.Path(folder))
    found = complaints(outcomes, listed_tests(release, suite))
    for line in (*found, f"{sum(outcomes.values())} of {len(outcomes)} pass"):
        print(f"{release} {suite}: {line}")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
