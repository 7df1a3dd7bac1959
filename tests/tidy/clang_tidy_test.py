# SPDX-License-Identifier: Apache-2.0
"""What clang_tidy.py checks and records, with a script in place of clang-tidy."""
import json
import shutil
import subprocess
import sys

import pytest

import clang_tidy

# Finds fault with a unit that says "fault". One that says "kill" kills the run, once the record
# has src/one.cc.
FAKE = """#!/bin/sh
[ "$1" = --version ] && exec cat "$0.version"
for unit; do :; done
if grep -q kill "$unit"; then
  timeout 60 sh -c 'until grep -q src/one.cc "$0"; do sleep 0.01; done' "$2/../RECORD"
  kill -9 $PPID
fi
! grep -q fault "$unit"
""".replace("RECORD", clang_tidy.RECORD)
ALL = ["src/one.cc", "src/two.cc"]


class Project:
    def __init__(self, root):
        self.root = root

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text + "\n")

    def compile(self, *units):
        self.write("build/compile_commands.json",
                   json.dumps([{"directory": str(self.root), "file": unit} for unit in units]))

    def lint(self, check_all=False):
        checker = clang_tidy.Checker(self.root, self.root / "build", str(self.root / "fake"))
        return checker.run(check_all, jobs=2)

    def record(self):
        return (self.root / clang_tidy.RECORD).read_text().splitlines()[1:]


@pytest.fixture(name="project")
def _project(tmp_path):
    project = Project(tmp_path.resolve() / "project")
    for path, text in {
            "fake": FAKE, "fake.version": "LLVM version 19.1.7\nHost CPU: one",
            ".clang-tidy": "Checks: '*'", clang_tidy.RECORD: "",
            "src/base/deep.h": "// Deep.", "src/base/near.h": '#include "base/deep.h"',
            "src/one.cc": '#include "base/near.h"', "src/two.cc": "#include <vector>",
            "src/one_test.cc": "// Not checked: fault."}.items():
        project.write(path, text)
    (project.root / "fake").chmod(0o755)
    project.compile(*ALL, "src/one_test.cc")
    return project


def test_what_passed_is_not_checked_again_unless_all_is(project):
    assert project.lint() == (ALL, [])
    assert project.lint() == ([], [])
    assert project.lint(check_all=True) == (ALL, [])
    assert [line.split()[0] for line in project.record()] == [
        "src/base/deep.h", "src/base/near.h", *ALL]


def test_the_record_holds_in_another_folder_with_other_units_on_another_machine(project):
    project.lint()
    clone = Project(shutil.copytree(project.root, project.root.with_name("clone")))
    clone.write("fake.version", "LLVM version 19.1.7\nHost CPU: another")
    clone.write("build/unity.cxx", "\n".join(f'#include "{clone.root / unit}"' for unit in ALL))
    clone.compile("build/unity.cxx")
    assert clone.lint() == ([], [])
    assert clone.record() == project.record()
    clone.write("src/two.cc", "// Changed.")
    assert clone.lint() == (["build/unity.cxx"], [])


@pytest.mark.parametrize("path, text, checked", [
    ("src/two.cc", "// Changed.", ["src/two.cc"]),
    ("src/base/deep.h", "// Included through another header.", ["src/one.cc"]),
    ("src/base/base/deep.h", "// Hides another header.", ["src/one.cc"]),
    ("src/base/.clang-tidy", "Checks: '-*'", ["src/one.cc"]),
    (".clang-tidy", "Checks: '-*'", ALL),
    ("fake.version", "LLVM version 19.1.8", ALL),
    ("src/one_test.cc", "// Changed.", []),
])
def test_a_change_is_checked_once(project, path, text, checked):
    project.lint()
    project.write(path, text)
    assert project.lint() == (checked, [])
    assert project.lint() == ([], [])


def test_a_header_is_checked_with_its_own_source_and_alone_only_if_none_includes_it(project):
    project.write("src/two.cc", '#include "base/deep.h"')
    project.write("src/base/deep.cc", '#include "base/near.h"')
    project.write("src/unused.h", "// Unused.")
    project.write("build/deep.h.cxx", "#include <base/deep.h>")
    project.write("build/unused.h.cxx", "#include <unused.h>")
    project.compile(*ALL, "src/base/deep.cc", "build/deep.h.cxx", "build/unused.h.cxx")
    assert project.lint() == (["build/unused.h.cxx", "src/base/deep.cc", *ALL], [])
    project.write("src/base/deep.h", "// Changed.")
    assert project.lint() == (["src/base/deep.cc"], [])


def test_what_failed_is_checked_until_it_passes(project):
    project.write("src/two.cc", "// A fault.")
    assert project.lint() == (ALL, ["src/two.cc"])
    assert project.lint() == (["src/two.cc"], ["src/two.cc"])
    project.write("src/two.cc", "// Fixed.")
    assert project.lint() == (["src/two.cc"], [])


def test_a_failure_of_unchanged_files_takes_them_off_the_record(project):
    project.lint()
    project.write("fake", FAKE.replace("fault", "vector"))
    assert project.lint(check_all=True) == (ALL, ["src/two.cc"])
    assert project.lint() == (["src/two.cc"], ["src/two.cc"])


def test_a_killed_run_keeps_what_passed(project):
    project.write("src/two.cc", "// kill")
    done = subprocess.run([sys.executable, clang_tidy.__file__, "--program", "./fake", "build"],
                          cwd=project.root, check=False)
    assert done.returncode == -9
    project.write("fake", FAKE.replace("-q kill", "-q nothing"))
    assert project.lint() == (["src/two.cc"], [])


def test_a_deleted_file_leaves_the_record(project):
    project.lint()
    (project.root / "src/two.cc").unlink()
    project.compile("src/one.cc")
    assert project.lint() == ([], [])
    assert not any("two" in line for line in project.record())
