# SPDX-License-Identifier: Apache-2.0
"""What clang_tidy.py checks and reports, mostly with a script in place of clang-tidy."""
import json
import os
import pathlib
import subprocess
import sys

import pytest

import clang_tidy
import last_release
import verdict_cache

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Finds fault with a unit that says "fault". One that says "kill" kills the run, once the cache has
# the three files of the unit src/one.cc.
FAKE = """#!/bin/sh
[ "$1" = --version ] && exec cat "$0.version"
if grep -q kill "$2"; then
  timeout 60 sh -c 'until [ $(ls "$XDG_CACHE_HOME/firn/lint" | wc -l) = 3 ]; do sleep 0.01; done'
  kill -9 $PPID
fi
! grep -q fault "$2"
"""
ALL = ["src/one.cc", "src/two.cc"]
COMMAND = [sys.executable, clang_tidy.__file__, "--program", "./fake", "build"]


def configure(project, *units):
    project.write("build/compile_commands.json", json.dumps([
        {"directory": str(project.root), "file": unit, "command": f"c++ -c {project.root / unit}"}
        for unit in units]))


def lint(project, check_all=False, program=None):
    checker = clang_tidy.Checker(project.root, project.root / "build", program or str(project.root / "fake"))
    return checker.run(check_all, jobs=2)


def cache_entries():
    return list(verdict_cache.VerdictCache().folder.iterdir())


@pytest.fixture(name="project")
def _project(repository):
    project = repository
    for path, text in {
            "fake": FAKE, "fake.version": "LLVM version 19.1.7\nHost CPU: one",
            ".clang-tidy": "Checks: '*'",
            "src/base/deep.h": "// Deep.", "src/base/near.h": '#include "base/deep.h"',
            "src/one.cc": '#include "base/near.h"', "src/two.cc": "#include <vector>"}.items():
        project.write(path, text)
    (project.root / "fake").chmod(0o755)
    configure(project, *ALL)
    return project


def test_what_passed_is_not_checked_again_unless_all_is(project):
    assert lint(project) == (ALL, [])
    assert lint(project) == ([], [])
    assert lint(project, check_all=True) == (ALL, [])


def test_the_cache_serves_another_clone_with_other_units(project):
    lint(project)
    clone = project.clone()
    clone.write("fake.version", "LLVM version 19.1.7\nHost CPU: another")
    clone.write("build/unity.cxx", "\n".join(f'#include "{clone.root / unit}"' for unit in ALL))
    configure(clone, "build/unity.cxx")
    assert lint(clone) == ([], [])
    clone.write("src/two.cc", "// Changed.")
    assert lint(clone) == (["build/unity.cxx"], [])


@pytest.mark.parametrize("path, text, checked", [
    ("src/two.cc", "// Changed.", ["src/two.cc"]),
    ("src/base/deep.h", "// Included through another header.", ["src/one.cc"]),
    ("src/base/base/deep.h", "// Hides another header.", ["src/one.cc"]),
    ("src/base/.clang-tidy", "Checks: '-*'", ["src/one.cc"]),
    (".clang-tidy", "Checks: '-*'", ALL),
    ("tests/tidy/clang_tidy.py", "# Another program.", ALL),
    ("tests/tidy/units.py", "# Other files.", ALL),
    ("tests/outside.cc", "// No target has it.", ["tests/outside.cc"]),
    ("README.md", "Changed.", []),
])
@pytest.mark.parametrize("is_released", [False, True])
def test_a_change_is_checked_once(project, is_released, path, text, checked):
    if is_released:
        project.release()
    else:
        lint(project)
    project.write(path, text)
    assert lint(project) == (checked, [])
    assert lint(project) == ([], [])


def test_a_header_is_checked_with_its_own_source_and_alone_only_if_none_includes_it(project):
    project.write("src/two.cc", '#include "base/deep.h"')
    project.write("src/base/deep.cc", '#include "base/near.h"')
    project.write("src/unused.h", "// Unused.")
    project.write("build/deep.h.cxx", "#include <base/deep.h>")
    project.write("build/unused.h.cxx", "#include <unused.h>")
    configure(project, *ALL, "src/base/deep.cc", "build/deep.h.cxx", "build/unused.h.cxx")
    assert lint(project) == (["build/unused.h.cxx", "src/base/deep.cc", *ALL], [])
    project.write("src/base/deep.h", "// Changed.")
    assert lint(project) == (["src/base/deep.cc"], [])


def test_a_fault_in_a_header_is_found_again_after_a_visit_to_another_branch(project):
    # Only the header's own source shows the fault, as with a template.
    project.write("fake", FAKE.replace('! grep -q fault "$2"', """
        case "$2" in */one.cc) ! sed -n 's|// Bad.|src/one.h:1:1: error: bad|p' "${2%cc}h" | grep . ;; esac"""))
    project.write("src/one.cc", '#include "one.h"')
    for text, failed in 2 * [("// Good.", []), ("// Bad.", ["src/one.cc"])]:
        project.write("src/one.h", text)
        project.write("src/two.cc", f'#include "one.h"\n{text}')
        assert lint(project)[1] == failed


def test_what_failed_is_checked_until_it_passes(project):
    project.write("src/two.cc", "// A fault.")
    assert lint(project) == (ALL, ["src/two.cc"])
    assert lint(project) == (["src/two.cc"], ["src/two.cc"])
    project.write("src/two.cc", "// Fixed.")
    assert lint(project) == (["src/two.cc"], [])


def test_a_failure_of_unchanged_files_overrules_the_cache_and_the_release(project):
    lint(project)
    project.release()
    project.write("fake", FAKE.replace("fault", "vector"))
    assert lint(project, check_all=True) == (ALL, ["src/two.cc"])
    assert lint(project) == (["src/two.cc"], ["src/two.cc"])
    project.write("fake", FAKE)
    assert lint(project) == (["src/two.cc"], [])
    assert lint(project) == ([], [])


def test_a_killed_run_keeps_what_passed(project):
    project.write("src/two.cc", "// kill")
    done = subprocess.run(COMMAND, cwd=project.root, check=False)
    assert done.returncode == -9
    project.write("fake", FAKE.replace("-q kill", "-q nothing"))
    assert lint(project) == (["src/two.cc"], [])


def test_a_deleted_file_is_not_checked(project):
    project.commit()
    lint(project)
    (project.root / "src/two.cc").unlink()
    configure(project, "src/one.cc")
    assert lint(project) == ([], [])


def test_the_cache_does_not_serve_another_version_of_the_program(project):
    lint(project)
    project.write("fake.version", "LLVM version 19.1.8")
    assert lint(project) == (ALL, [])


def test_the_cache_serves_two_branches_and_leaves_the_repository_alone(project):
    project.write(".gitignore", "/build")
    project.commit()
    lint(project)
    project.write("src/two.cc", "// On a branch.")
    lint(project)
    project.git("checkout", "src/two.cc")
    assert lint(project) == ([], [])
    assert project.git("status", "--porcelain") == ""


def test_a_commit_after_the_release_is_checked(project, capsys):
    project.release()
    project.write("src/two.cc", "// Changed.")
    assert lint(project.clone()) == (["src/two.cc"], [])
    assert capsys.readouterr().out == ""


def test_a_shallow_clone_checks_everything_and_says_so(project, capsys):
    project.release()
    assert lint(project.clone("--depth=1")) == (ALL, [])
    assert "lacks release 1.0.0" in capsys.readouterr().out


def test_the_real_name_of_the_last_release_is_understood(project, capsys):
    project.write(last_release.LAST_RELEASE, (ROOT / last_release.LAST_RELEASE).read_text())
    assert lint(project) == (ALL, [])
    assert "lacks release" in capsys.readouterr().out


def test_an_unwritable_cache_only_costs_time(project, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(project.root / "fake"))
    project.write("src/two.cc", "// A fault.")
    for _ in range(2):
        assert lint(project) == (ALL, ["src/two.cc"])


def test_a_damaged_cache_only_costs_time(project):
    lint(project)
    for entry in cache_entries():
        entry.with_suffix(".failed").mkdir()
        entry.rename(entry.with_suffix(".garbage"))
    assert lint(project) == (ALL, [])


def test_the_cache_evicts_the_least_recently_used_entries(project, monkeypatch):
    lint(project)
    project.write("src/two.cc", "// Changed.")
    lint(project)
    for entry in cache_entries():
        os.utime(entry, (1, 1))
    lint(project)
    monkeypatch.setattr(verdict_cache, "MAX_ENTRIES", 4)
    assert lint(project) == ([], [])
    assert len(cache_entries()) == 4


def test_concurrent_runs_share_the_cache(project):
    clone = project.clone()
    clone.write("src/two.cc", "// A fault.")
    configure(clone, *ALL)
    runs = [subprocess.Popen(COMMAND, cwd=each.root) for each in (project, clone)]
    assert [run.wait() for run in runs] == [0, 1]
    assert lint(project) == ([], [])
    assert lint(clone) == (["src/two.cc"], ["src/two.cc"])


def test_the_real_program_checks_tests_prints_each_error_once_and_files_its_advice(repository, capsys):
    tests = ["src/one_test.cc", "src/two_test.cc"]
    repository.write(".clang-tidy", (ROOT / ".clang-tidy").read_text())
    repository.write("src/one_testing.h", "struct bad_name {};\ninline void Wide(int, int, int, int, int) { return; }")
    for test in tests:
        repository.write(test, '#include "one_testing.h"')
    configure(repository, *tests)
    assert lint(repository, program=clang_tidy.PROGRAM) == (tests, tests)
    printed = capsys.readouterr().out
    assert printed.count("struct 'bad_name'") == 1 and "Wide" not in printed
    assert (repository.root / "build" / clang_tidy.ADVICE).read_text().count("function 'Wide'") == 1
