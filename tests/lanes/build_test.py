# SPDX-License-Identifier: Apache-2.0
"""The build of ./dev test, in FIRN_BUILD, has the objects of ./dev run, and a lane for every test."""
import collections
import json
import os
import pathlib
import re
import subprocess
import sys

import pytest

import inputs
from clone import ROOT

BUILD = pathlib.Path(os.environ["FIRN_BUILD"])
# One interpreter for several runs of pytest, because imports take longer than collecting.
COLLECT = """import json, os, sys, pytest
for folder, arguments in json.loads(sys.argv[1]):
    os.chdir(folder)
    assert pytest.main([*arguments, "--collect-only"]) == 0, arguments
"""


def compile_commands(build):
    entries = json.loads((build / "compile_commands.json").read_text())
    return {entry["command"].replace(str(build), "BUILD") for entry in entries}


def configure(preset, folder):
    """Configures a build for users, who need no gRPC."""
    found = re.findall(r"(?m)^LLHTTP_\w+_DIR:.*", (BUILD / "CMakeCache.txt").read_text())
    subprocess.run(["cmake", "--preset", preset, "-B", folder, "-DCMAKE_DISABLE_FIND_PACKAGE_gRPC=ON",
                    *(f"-D{each}" for each in found)], cwd=ROOT, check=True)
    return compile_commands(folder)


def test_the_program_of_dev_run_is_compiled_with_the_same_commands(tmp_path):
    commands = configure("program", tmp_path)
    assert any("firn_cli" in command for command in commands)
    assert commands - compile_commands(BUILD) == set()
    assert not any("-Werror" in command for command in commands)


def test_the_program_links_no_grpc() -> None:
    libraries = subprocess.check_output(["ldd", BUILD / "bin/firn"], text=True)
    assert "libnghttp2" in libraries
    assert re.findall(r"lib(?:grpc|gpr|re2|cares|absl)\S*", libraries) == []


def test_warnings_do_not_stop_the_packages(tmp_path):
    assert not any("-Werror" in command for command in configure("package", tmp_path))


def test_c_and_cpp_may_come_from_different_compilers(tmp_path):
    with_bytecode = [command for command in configure("package", tmp_path) if "-flto" in command]
    assert with_bytecode and [command for command in with_bytecode if command.endswith(".c")] == []


@pytest.fixture(name="tests", scope="module")
def _tests(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ctest")  # In BUILD, CTest would replace the log of this run.
    (folder / "CTestTestfile.cmake").write_text(f'subdirs("{BUILD}")')
    listed = json.loads(subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=folder))
    return [{**test, **{each["name"]: each["value"] for each in test["properties"]}}
            for test in listed["tests"]]


def test_each_test_has_a_label_that_a_lane_runs(tests):
    scripts = (ROOT / "dev").read_text() + (ROOT / "tests/lanes/lanes.sh").read_text()
    labels = set(re.findall(r"\w+", " ".join(re.findall(r"run_ctest dev -L (\S+)", scripts))))
    assert len(tests) > 200
    assert [test["name"] for test in tests if not labels & set(test.get("LABELS", ()))] == []


@pytest.mark.parametrize("lane", ["bench", "install"])
def test_a_lane_does_not_ignore_the_files_that_its_tests_start_from(tests, lane):
    paths = {pathlib.Path(os.path.normpath(os.path.join(test["WORKING_DIRECTORY"], word)))
             for test in tests if lane in test.get("LABELS", ()) for word in ("CMakeLists.txt", *test["command"])}
    names = [name for name in inputs.all_files() if ROOT / name in paths]
    assert names and [name for name in names if not inputs.is_input(lane, name)] == []


def collect(parts):
    """Returns the cases that the tests of one file select with -k, and how many the file has."""
    environment = dict(each.split("=", 1) for test in parts for each in test["ENVIRONMENT"])
    runs = [(test["WORKING_DIRECTORY"], test["command"][test["command"].index("pytest") + 1:])
            for test in parts]
    listed = subprocess.check_output([sys.executable, "-c", COLLECT, json.dumps(runs)], text=True,
                                     env=os.environ | environment)
    cases = set(re.findall(r"(?m)^\S+::.*", listed))
    return cases, int(re.search(r"(\d+) tests? collected", listed)[1])


def test_each_python_case_is_run_by_some_test(tests):
    whole, in_part = set(), collections.defaultdict(list)
    for test in tests:
        if "pytest" not in test["command"]:  # As a script, a test file runs no case.
            continue
        for word in test["command"][1:]:
            path = pathlib.Path(os.path.normpath(os.path.join(test["WORKING_DIRECTORY"], word)))
            if "-k" not in test["command"]:
                whole.update(path.glob("*_test.py") if path.is_dir() else [path])
            elif word.endswith("_test.py"):
                in_part[path].append(test)
    files = {path for folder in ("bench", "clients", "tests")
             for path in (ROOT / folder).rglob("*_test.py") if "node_modules" not in path.parts}
    assert files - whole - set(in_part) == set()
    for path in set(in_part) - whole:
        cases, count = collect(in_part[path])
        assert len(cases) == count, path
