# SPDX-License-Identifier: Apache-2.0
"""What alone.py finds in a small project whose joined unit compiles."""
import json

import pytest

import alone

FILES = {
    "src/name.h": "#pragma once\n#include <string>\nusing Name = std::string;",
    "src/user.h": '#pragma once\n#include "name.h"\nstruct User { Name name; };',
    "src/group.h": '#pragma once\n#include "user.h"\nstruct Group { User owner; };',
    "src/first.cc": '#include <vector>\n#include "group.h"\nstd::vector<Group> groups;',
    "src/second.cc": '#include "user.h"\nName name{DEFINED};',
}
# The real ones would take most of each compiler run.
STANDARD_HEADERS = {
    "system/string": "#pragma once\nnamespace std { struct string { char first; }; }",
    "system/vector": "#pragma once\nnamespace std { template <class T> struct vector { T one; }; }",
}


def check(project, check_all=False):
    return alone.Checker(project.root, project.root / "build", jobs=2).run(check_all)


@pytest.fixture(name="project")
def _project(repository):
    project = repository
    unit = {"directory": str(project.root), "file": "build/unit.cxx",
            "command": f"clang++-19 -DDEFINED -std=c++11 -isystem {project.root}/system"
                       " -o unit.o -c build/unit.cxx"}
    for path, text in {**FILES, **STANDARD_HEADERS,
                       "build/compile_commands.json": json.dumps([unit]),
                       "build/unit.cxx": '#include "first.cc"\n#include "second.cc"'}.items():
        project.write(path, text)
    assert check(project) == (sorted(FILES), [])
    return project


def test_what_passed_is_not_checked_again_unless_all_is(project):
    assert check(project) == ([], [])
    project.write("src/user.h", FILES["src/user.h"] + "  // Edited.")
    assert check(project) == (["src/user.h"], [])
    assert check(project, check_all=True) == (sorted(FILES), [])


def test_a_source_that_relies_on_the_one_before_it_fails_until_it_is_fixed(project):
    project.write("src/second.cc", '#include "user.h"\nstd::vector<User> users;')
    for _ in range(2):
        assert check(project) == (["src/second.cc"], ["src/second.cc"])
    project.write("src/second.cc", '#include <vector>\n#include "user.h"\nstd::vector<User> users;')
    assert check(project) == (["src/second.cc"], [])


def test_a_header_that_relies_on_its_source_fails(project):
    project.write("src/group.h", FILES["src/group.h"] + "\nusing Users = std::vector<User>;")
    assert check(project) == (["src/group.h"], ["src/group.h"])


def test_an_unchanged_file_fails_if_a_header_no_longer_includes_what_it_needs(project):
    project.write("src/user.h", "#pragma once\nstruct User {};")
    assert check(project)[1] == ["src/second.cc"]


def test_a_released_file_is_checked_only_if_its_includes_or_the_check_change(project, monkeypatch, tmp_path):
    project.release()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "empty"))
    assert check(project) == ([], [])
    project.write("src/group.h", FILES["src/group.h"] + "\n#include <stddef.h>")
    assert check(project) == (["src/first.cc", "src/group.h"], [])
    project.write("tests/tidy/alone.py", "# Stricter.")
    assert check(project) == (sorted(FILES), [])


def test_tests_are_checked_too(project):
    project.write("src/user_test.cc", "User user;")
    project.write("build/unit.cxx", '#include "second.cc"\n#include "user_test.cc"')
    assert check(project)[1] == ["src/user_test.cc"]


def test_a_source_may_include_another(project):
    project.write("src/second.cc", '#include "first.cc"\nUser user;')
    assert check(project) == (["src/second.cc"], [])


def test_a_source_that_relies_on_its_includer_fails(project):
    project.write("src/first.cc", "std::vector<int> numbers;")
    project.write("src/second.cc", '#include <vector>\n#include "first.cc"')
    assert check(project)[1] == ["src/first.cc"]


def test_a_guarded_variable_needs_its_lock(project):
    project.write("src/second.cc", 'struct __attribute__((capability("mutex"))) Mutex {} mutex;\n'
                  "int count __attribute__((guarded_by(mutex)));\nvoid Add() { ++count; }")
    assert check(project)[1] == ["src/second.cc"]
