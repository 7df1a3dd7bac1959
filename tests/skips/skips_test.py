# SPDX-License-Identifier: Apache-2.0
"""Skips reach the end of ./dev's output, and keep it from reporting success."""
import os
import pathlib
import subprocess
import sys

import pytest

import skips

DEV = pathlib.Path(__file__).parents[2] / "dev"
GOOGLETEST = """\
[ RUN      ] Log.Syncs
log_test.cc:47: Skipped
no disk
[  SKIPPED ] Log.Syncs (0 ms)
[ RUN      ] Log.Replays
[       OK ] Log.Replays (1 ms)
[ RUN      ] Sizes/Log.Grows/0
log_test.cc:52: Skipped
[  SKIPPED ] Sizes/Log.Grows/0 (0 ms)
[  SKIPPED ] 2 tests, listed below:
[  SKIPPED ] Log.Syncs
[  SKIPPED ] Sizes/Log.Grows/0, where GetParam() = 1
"""
PYTHON_TESTS = """\
import sys, unittest
class Disk(unittest.TestCase):
    def test_reads(self): pass
    @unittest.skip("needs root")
    def test_fills(self): pass
if __name__ == "__main__":
    unittest.main()
"""
# Replaces all that installs, lints or builds. $CTEST is what the one test prints.
STAND_INS = """
for name in cmd_setup cmd_lint provide_test_programs prepare_sanitized_build build_targets; do
  eval "$name() { :; }"
done
for name in "${SOAK_LANES[@]}"; do eval "soak_$name() { :; }"; done
soak_gcc() { run_ctest asan; }
mkdir -p build/asan
echo "add_test(one sh -c [[$CTEST]])" >build/asan/CTestTestfile.cmake
echo 'set_tests_properties(one PROPERTIES LABELS quick)' >>build/asan/CTestTestfile.cmake
"""


@pytest.mark.parametrize("output, found", [
    (GOOGLETEST, [("Log.Syncs", "no disk"), ("Sizes/Log.Grows/0", skips.NO_REASON)]),
    ("ok 1 opens\nok 2 locks # SKIP needs root\n# SKIP closes\n",
     [("locks", "needs root"), ("", "closes")]),
    ("  YOU HAVE 2 DISABLED TESTS\n", [("(2 unnamed)", "disabled")]),
    ("1 passed, 3 skipped in 0.10s\n", [("(3 unnamed)", skips.NO_REASON)]),
    ("[==========] 0 tests from 0 test suites ran. (0 ms total)\n", [("", "it ran no case")]),
    ("[       OK ] Changes.AreNotSkipped (1 ms)\nline 4: skipped\n4 passed in 1.00s\n", []),
])
def test_output_is_understood(output, found):
    assert list(skips.skips_in_output(output)) == found


def test_skips_of_python_are_found_in_the_log_of_ctest(tmp_path):
    (tmp_path / "disk_test.py").write_text(PYTHON_TESTS)
    (tmp_path / "CTestTestfile.cmake").write_text(f"""
        add_test(pytest {sys.executable} -m pytest -q -rs disk_test.py)
        add_test(quiet {sys.executable} disk_test.py)
        add_test(verbose {sys.executable} disk_test.py -v)""")
    subprocess.run(["ctest"], cwd=tmp_path, check=True, capture_output=True)
    assert sorted(skips.skips_in_log(tmp_path / "Testing/Temporary/LastTest.log")) == [
        "LastTest pytest disk_test.py: needs root",
        "LastTest quiet (1 unnamed): no reason given",
        "LastTest verbose __main__.Disk.test_fills: needs root"]


@pytest.fixture(name="dev")
def _dev(tmp_path):
    """Runs shell commands with the functions of a copy of ./dev."""
    (tmp_path / "tests/skips").mkdir(parents=True)
    for source in (DEV, pathlib.Path(skips.__file__)):
        (tmp_path / source.relative_to(DEV.parent)).write_bytes(source.read_bytes())
    (tmp_path / "tests/skips/expected.txt").write_text("# A comment.\n* one: runs elsewhere\n")

    def dev(commands, ctest="true", ci=""):
        done = subprocess.run(["bash", "-c", f"source ./dev\n{STAND_INS}\n{commands}"],
                              cwd=tmp_path, env={**os.environ, "CTEST": ctest, "CI": ci}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return done.returncode, done.stdout
    return dev


def test_an_expected_skip_is_listed_and_passes(dev):
    code, output = dev("cmd_test", ctest="echo '# SKIP runs elsewhere'", ci="true")
    assert code == 0 and "all checks passed" in output
    assert "expected    test one: runs elsewhere" in output


@pytest.mark.parametrize("ci, status", [("", 0), ("true", 1)])
def test_an_unexpected_skip_is_listed_and_fails_in_ci(dev, ci, status):
    code, output = dev("cmd_test", ctest="echo '# SKIP needs root'", ci=ci)
    assert code == status and "all checks passed" not in output
    assert "UNEXPECTED  test one: needs root" in output


def test_skips_are_listed_after_a_failure_too(dev):
    code, output = dev("cmd_test", ctest="echo '# SKIP needs root'; false")
    assert code == 1 and "UNEXPECTED  test one: needs root" in output


@pytest.mark.parametrize("step", ["cmd_lint", "prepare_sanitized_build", "build_targets"])
def test_a_step_that_fails_ends_the_run(dev, step):
    code, output = dev(f"{step}() {{ false; true; }}; cmd_test")
    assert code == 1 and "quick tests" not in output


def test_soak_passes_if_every_lane_ran(dev):
    code, output = dev("cmd_soak 1")
    assert code == 0 and "all lanes passed" in output


@pytest.mark.parametrize("commands, ctest, status, said", [
    ("cmd_soak 1", "echo '# SKIP needs root'", 1, "lanes that did not run in full: gcc"),
    ("soak_outside() { skip 'no Go'; }; cmd_soak 1", "true", 1, "outside dev: no Go"),
    ("soak_fuzz() { false; true; }; cmd_soak 1", "true", 1, "failed lanes: fuzz"),
    ("cmd_soak 1 gcc fuzz", "true", 0, "passed: gcc fuzz"),
])
def test_soak_says_what_did_not_run(dev, commands, ctest, status, said):
    code, output = dev(commands, ctest)
    assert code == status and said in output and "all lanes passed" not in output


@pytest.mark.parametrize("versions, chosen", [
    ("1.63.0 1.100.0", "rustc 1.100.0"), ("1.85.0 1.63.0", "rustc 1.85.0"),
    ("1.63.0", "installs cargo-web")])
def test_the_first_recent_rust_on_the_path_is_used(dev, versions, chosen):
    _, output = dev(f"""
        mkdir -p clients/rust; echo 'rust-version = "1.85"' >clients/rust/Cargo.toml
        install_packages() {{ echo "installs $*"; }}
        mkdir tools; ln -s $(which sed sort which mkdir ln chmod) tools; PATH=$PWD/tools
        for version in {versions}; do
          mkdir $version; PATH=$PATH:$PWD/$version
          for name in "${{RUST_PROGRAMS[@]}}"; do
            printf '#!/bin/sh\\necho %s\\n' "$name $version" >$version/$name; chmod +x $version/$name
          done
        done
        provide_rust; rustc""")
    assert output.startswith(chosen)
