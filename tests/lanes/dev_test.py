# SPDX-License-Identifier: Apache-2.0
"""./dev and .ci/run report success only if everything ran and passed."""
import contextlib
import fnmatch
import os
import pathlib
import re
import shutil
import signal
import subprocess

import pytest

import inputs
import records
from clone import ROOT

# Replaces all that installs, lints or builds. $CTEST is what the one test prints.
STAND_INS = """
for name in cmd_setup provide_test_programs provide_lane_programs build_targets; do eval "$name() { :; }"; done
for name in ${LANES[*]}; do eval "lane_$name() { :; }"; done
lane_gcc() { run_ctest dev; }
mkdir -p build/program
echo "add_test(one sh -c [[$CTEST]])" >build/program/CTestTestfile.cmake
echo 'set_tests_properties(one PROPERTIES LABELS quick)' >>build/program/CTestTestfile.cmake
"""
FOUR_LANES = STAND_INS + """
LANES[soak]='gcc fuzz outside musl'
list_skips() { ! grep -q SKIP "$@" || python3 tests/skips/skips.py "$@"; }
"""


@pytest.fixture(name="dev")
def _dev(tmp_path):
    """Runs shell commands with the functions of a copy of ./dev."""
    for name in ("dev", ".ci/run", "cmake/compile.sh", "cmake/compile_sanitized.sh", "tests/skips/skips.py",
                 "tests/lanes/lanes.sh", "tests/lanes/lint.sh", "tests/lanes/macos.sh", "tests/lanes/platforms.sh",
                 "tests/lanes/programs.sh", "tests/lanes/runner.sh", "tests/lanes/inputs.py",
                 "tests/lanes/inputs.toml", "tests/lanes/records.py", "tests/lanes/soak_plan.py",
                 "tests/lanes/deadline.py", ".gitignore"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    (tmp_path / "tests/skips/expected.txt").write_text("# A comment.\n* one: runs elsewhere\n")

    def dev(commands, ctest="true", ci="", stand_ins=STAND_INS):
        usual = {name: value for name, value in os.environ.items()
                 if not name.startswith(("PYTEST_", "TEST_SECONDS"))}
        done = subprocess.run(["bash", "-c", f"source ./dev\n{stand_ins}\n{commands}"],
                              cwd=tmp_path, env={**usual, "CTEST": ctest, "CI": ci}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                              start_new_session=True, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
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


@pytest.mark.parametrize("step", ["provide_test_programs", "build_targets"])
def test_a_step_that_fails_ends_the_run(dev, step):
    code, output = dev(f"{step}() {{ false; true; }}; cmd_test")
    assert code == 1 and "quick tests" not in output


@pytest.mark.parametrize("commands, ctest, status, said", [
    ("cmd_soak 1", "echo '# SKIP needs root'", 1, "lanes that did not run in full: gcc"),
    ("lane_outside() { skip 'no Go'; }; cmd_soak 1", "true", 1, "outside dev: no Go"),
    ("lane_fuzz() { false; true; }; cmd_soak 1", "true", 1, "failed lanes: fuzz"),
    ("cmd_soak 1 gcc fuzz", "true", 0, "passed: gcc fuzz"),
])
def test_soak_says_what_did_not_run(dev, commands, ctest, status, said):
    code, output = dev(commands, ctest, stand_ins=FOUR_LANES)
    assert code == status and said in output and "all lanes" not in output


@pytest.mark.parametrize("commands, status, said", [
    ("cmd_check", 0, "all lanes passed"),
    ("lane_install() { false; true; }; cmd_check", 1, "failed lanes: install"),
    ("lane_install() { skip 'needs root'; }; cmd_check", 1, "did not run in full: install"),
    ("lane_lint() { false; true; }; cmd_check", 1, "failed lanes: lint"),
    ("lane_full() { kill -9 $BASHPID; }; cmd_check", 1, "failed lanes: full"),
    ("cmd_check fuzz", 1, "unknown lane 'fuzz': use lint"),
])
def test_the_release_check_says_what_did_not_pass(dev, commands, status, said):
    code, output = dev(commands)
    assert code == status and said in output


def test_the_log_ends_with_what_the_failed_tests_said(dev):
    code, output = dev("cmd_soak 1 gcc fuzz", ctest="echo 'E   assert 1 > 1'; false")
    assert code == 1 and "E   assert 1 > 1" in output.partition("== times")[2]


@pytest.mark.parametrize("seconds, warns", [(100, False), (9000, True)])
def test_the_release_check_prints_its_times_and_warns_over_its_budget(dev, seconds, warns):
    # Once it is unset, SECONDS is a plain variable, which each lane advances by 7.
    code, output = dev(f"""unset SECONDS; SECONDS=0 TEST_SECONDS={seconds}
        list_skips() {{ ((SECONDS += 7)); }}; cmd_check lint full""")
    assert re.findall(r"(?m)^(\w+) +(\d+) s$", output) == [
        ("test", str(seconds)), ("lint", "7"), ("full", "7"), ("total", str(seconds + 14))]
    assert code == 0 and ("over its budget" in output) == warns


def lanes_run(dev, commands):
    """The lanes of a release check that installs and compiles nothing."""
    _, output = dev(commands, stand_ins=STAND_INS + """
        for name in lint seeds install; do eval "lane_$name() { echo ran $name; }"; done
        list_skips() { ! grep -q SKIP "$@"; }""")
    return " ".join(re.findall(r"(?m)^ran (\w+)$", output))


@pytest.fixture(name="clone")
def _clone(dev, tmp_path):
    for name in ("src/db/engine.cc", "src/server/server.cc", "docs/library/cpp.md", "CHANGELOG.md"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
    assert dev("git init -q; git add --all")[0] == 0


@pytest.mark.usefixtures("clone")
def test_a_clean_clone_leaves_out_the_lanes_that_have_passed_and_says_so(dev):
    assert lanes_run(dev, "cmd_check") == "lint seeds install"
    code, output = dev("""git add --all; git -c user.name=test -c user.email=test@localhost commit -qm all
        umask 077; git clone -q . build/clone; cd build/clone; cmd_check""")
    assert re.findall(r"(?m)^NOT RUN: .* [.]ci/run (\w+)$", output) == ["seeds", "bench", "install"]
    assert code == 0 and "inputs are unchanged: seeds bench install" in output
    assert "all lanes passed" not in output
    assert re.findall(r"(?m)^(\w+) +\d+ s$", output) == [
        "lint", "full", "go", "processes", "quick_asan", "quick_tsan", "total"]
    assert lanes_run(dev, "cmd_check install") == "install"


@pytest.mark.usefixtures("clone")
@pytest.mark.parametrize("change, lanes", [
    ("echo >>CHANGELOG.md; touch src/db/engine.cc build/object", "lint"),
    ("echo >>src/server/server.cc", "lint seeds"),
    ("echo >>docs/library/cpp.md", "lint install"),
    ("chmod +x src/db/engine.cc", "lint seeds install"),
    ("mv src/db/engine.cc src/db/other.cc", "lint seeds install"),
    ("mkdir new; touch 'new/schlüssel 1'", "lint seeds install"),
    ("echo >>tests/lanes/inputs.toml", "lint seeds install"),
    ("echo '<<<<<<< ours' >>tests/lanes/passed/install", "lint install"),
    ("rm -rf .git; : >tests/lanes/passed/install", "lint seeds install"),
])
def test_a_lane_runs_if_its_inputs_have_changed_or_are_in_doubt(dev, change, lanes):
    assert lanes_run(dev, f"(cmd_check seeds install) >/dev/null; {change}; cmd_check") == lanes


@pytest.mark.usefixtures("clone")
@pytest.mark.parametrize("spoiler", [
    "lane_install() { false; }", "lane_install() { skip 'needs root'; }",
    "lane_install() { echo >>src/db/engine.cc; }", "export PYTEST_ADDOPTS=-kpip",
    "export FIRN_SUITE_TESTS=TestKV", "export FIRN_ENDURANCE_RATE=1"])
def test_only_a_whole_pass_of_unchanged_inputs_is_recorded(dev, tmp_path, spoiler):
    dev(f"{spoiler}; cmd_check install")
    assert not (tmp_path / "tests/lanes/passed/install").exists()


@pytest.mark.usefixtures("clone")
@pytest.mark.parametrize("change, lanes", [(":", "lint install"), ("touch other", "lint")])
def test_a_failure_deletes_the_record_of_the_same_inputs(dev, change, lanes):
    assert dev("cmd_check seeds install")[0] == 0
    code, output = dev(f"{change}; lane_install() {{ false; }}; cmd_check install")
    assert code == 1 and ("commit the deletion" in output) == ("install" in lanes)
    assert lanes_run(dev, "rm -f other; cmd_check") == lanes


def soak(dev, commands):
    """Returns the status, the lanes that started, and the description of each lane that is left."""
    code, output = dev(commands, stand_ins=FOUR_LANES)
    left = output.partition("== left")[2].partition("\n==")[0].partition("\ndev:")[0]
    assert ("all lanes have passed" in output) == (code == 0 and "== left" not in output), output
    return (code, " ".join(re.findall(r"(?m)^== soak: (\w+)", output)),
            dict(re.findall(r"(?m)^(\w+) +(.*)$", left)))


def remember(tmp_path, lane, ended, seconds, minutes=0):
    records.write(tmp_path / "tests/lanes/passed" / lane,
                  records.Record("passed", "other inputs", ended, seconds, minutes))


@pytest.mark.usefixtures("clone")
def test_a_soak_without_minutes_only_lists_the_lanes(dev):
    assert dev("cmd_soak 1 gcc fuzz")[0] == 0
    code, ran, left = soak(dev, "CI=true cmd_soak 0")
    assert (code, ran, list(left)) == (0, "", ["outside", "musl", "fuzz"]) and "instead of 12" in left["fuzz"]
    assert "not a number of minutes" in dev("cmd_soak 0 gcc")[1]


@pytest.mark.usefixtures("clone")
def test_the_soak_repeats_only_lanes_whose_inputs_or_minutes_have_changed(dev):
    assert soak(dev, "cmd_soak 5") == (0, "gcc fuzz outside musl", {})
    assert soak(dev, "rm -r build; echo >>CHANGELOG.md; cmd_soak 5") == (0, "", {})
    assert soak(dev, "echo >>docs/library/cpp.md; cmd_soak 5") == (0, "gcc outside", {})
    assert soak(dev, "cmd_soak 300") == (0, "fuzz", {})
    assert soak(dev, "cmd_soak 10") == (0, "", {})
    assert "== soak: musl" in dev("cmd_soak 1 musl")[1]


@pytest.mark.usefixtures("clone")
def test_the_soak_takes_the_stalest_lanes_that_fit_and_names_the_rest(dev, tmp_path):
    remember(tmp_path, "gcc", "2026-03-01T00:00:00Z", 600)
    remember(tmp_path, "fuzz", "2026-02-01T00:00:00Z", 600, minutes=12)
    remember(tmp_path, "outside", "2026-01-01T00:00:00Z", 7200)
    assert soak(dev, "cmd_soak") == (0, "musl fuzz gcc", {
        "outside": "passed on 2026-01-01 with other inputs; needs about 120 min"})
    assert soak(dev, "cmd_soak 130")[:2] == (0, "outside fuzz")


@pytest.mark.usefixtures("clone")
def test_a_record_from_the_future_does_not_keep_its_lane_last(dev, tmp_path):
    remember(tmp_path, "gcc", "2999-01-01T00:00:00Z", 1)
    remember(tmp_path, "musl", "2020-01-01T00:00:00Z", 1)
    assert soak(dev, "LANES[soak]='musl gcc'; cmd_soak") == (0, "gcc musl", {})


@pytest.mark.usefixtures("clone")
def test_a_lane_that_has_used_up_a_soak_lets_the_others_run_and_fails_in_ci(dev, tmp_path):
    records.write(tmp_path / "build/lanes/results/gcc", records.Record("stopped", seconds=3500))
    assert soak(dev, "cmd_soak") == (0, "fuzz outside musl", {"gcc": "ran out of time; needs at least 73 min"})
    code, output = dev("cmd_soak", ci="true", stand_ins=FOUR_LANES)
    assert code == 1 and "more minutes: gcc" in output


@pytest.mark.usefixtures("clone")
def test_an_interrupted_soak_keeps_its_passes(dev, tmp_path):
    dev("lane_outside() { kill -9 $$; }; cmd_soak", stand_ins=FOUR_LANES)
    assert not (tmp_path / "tests/lanes/passed").exists()
    assert soak(dev, "cmd_soak") == (0, "outside musl", {})
    assert len(list((tmp_path / "tests/lanes/passed").iterdir())) == 4


@pytest.mark.usefixtures("clone")
def test_ctrl_c_ends_the_soak_and_is_no_failure_of_the_lane(dev):
    assert dev("cmd_soak 1 gcc")[0] == 0
    code, output = dev("""lane_gcc() { sh -c 'trap "exit 2" INT; kill -INT 0'; }; cmd_soak 1 gcc fuzz""")
    assert code == -signal.SIGINT and "soak: fuzz" not in output and "deleted" not in output


@pytest.mark.usefixtures("clone")
def test_a_failed_lane_stays_due_behind_staler_ones(dev, tmp_path):
    code, _, left = soak(dev, "lane_gcc() { false; }; cmd_soak")
    assert code == 1 and list(left) == ["gcc"] and left["gcc"].startswith("FAILED on 2")
    (tmp_path / "build/lanes/results/musl").unlink()
    remember(tmp_path, "musl", "2026-01-01T00:00:00Z", 1)
    assert soak(dev, "cmd_soak") == (0, "musl gcc", {})


# The time is up once gcc's last test has opened the pipe. That test has a session of its own.
HANGS = """
mkfifo build/started build/never
echo 'add_test(two setsid -w sh -c [[echo $$ >../pid; echo >../started; read line <../never]])
    set_tests_properties(two PROPERTIES DEPENDS one)' >>build/program/CTestTestfile.cmake
lane_tool() {
  [ "$1" != deadline ] || { read -r _ <build/started; set -- deadline 0 "${@:3}"; }
  python3 -B "tests/lanes/$1.py" "${@:2}"
}
LANES[soak]=gcc
"""


@pytest.mark.usefixtures("clone")
@pytest.mark.parametrize("first_test, status, said", [("true", 0, "ran out of time"), ("false", 1, "FAILED")])
def test_the_deadline_ends_a_lane_with_all_its_processes(dev, tmp_path, first_test, status, said):
    code, output = dev("cmd_soak", first_test, stand_ins=FOUR_LANES + HANGS)
    assert code == status and re.search(f"(?m)^gcc +{said}", output) and "all lanes" not in output
    stat = pathlib.Path("/proc", (tmp_path / "build/pid").read_text().strip(), "stat")
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        assert ") Z " in stat.read_text()
    assert not (tmp_path / "tests/lanes/passed/gcc").exists()


@pytest.mark.usefixtures("clone")
@pytest.mark.parametrize("lane, line, said", [
    ("defects", "core/votes_twice: found by seed 3", "ran out of time"),
    ("defects", "core/votes_twice: FAILED: no seed", "FAILED"),
    ("fuzz", "dev: wal_fuzz found something: build/fuzz/wal_fuzz-*", "FAILED")])
def test_a_finding_before_the_deadline_counts_in_lanes_without_ctest(dev, lane, line, said):
    # The filler passes through tee, so the line is in the log when the time is up.
    _, output = dev(f"""{HANGS}
        source <(grep '^lane_{lane}()' tests/lanes/lanes.sh)
        cmd_fuzz() {{ echo '{line}'; printf '%200000s\\n' ''; echo >build/started; read -r _ <build/never; }}
        python3() {{ if [ "$1" = tests/defects/run.py ]; then cmd_fuzz; else command python3 "$@"; fi; }}
        LANES[soak]={lane}
        cmd_soak""", stand_ins=FOUR_LANES)
    assert re.search(f"(?m)^{lane} +{said}", output)


def test_every_lane_of_the_soak_has_inputs(dev):
    assert set(dev("echo ${LANES[soak]}")[1].split()) <= set(inputs.RULES["ignored_groups"])


def test_no_lane_ignores_what_its_tests_run():
    pages = subprocess.check_output(["git", "grep", "-l", "^```golden", "--", "*.md"], cwd=ROOT, text=True).split()
    run = [(lane, page) for lane in ("arm64", "asan", "threads") for page in pages]
    run += [("outside", name) for name in ("docs/internals/etcd-suites.md", "src/archive/s3/conformance_test.cc")]
    assert pages and [each for each in run if not inputs.is_input(*each)] == []


def test_each_ignored_pattern_matches_a_file():
    files = inputs.all_files()
    assert [pattern for group in inputs.RULES["groups"].values() for pattern in group
            if not fnmatch.filter(files, pattern)] == []


@pytest.mark.parametrize("sanitizer", ["asan", "tsan"])
def test_the_release_check_builds_and_runs_only_the_checked_tests_with_a_sanitizer(dev, sanitizer):
    _, output = dev(f"lane_quick_{sanitizer}",
                    stand_ins='build_targets() { echo "$@"; }; run_ctest() { echo "${@:1:3}"; }')
    assert output == f"{sanitizer} checked_tests\n{sanitizer} -L ^checked$\n"


def test_the_quick_tests_install_no_linter_and_no_go(dev):
    _, output = dev("provide_test_programs", stand_ins="""install_packages() { echo "$@"; }
        for name in provide_{llhttp,node_modules,python} require_programs unpack_etcd; do
          eval "$name() { echo $name \\$*; }"
        done""")
    assert "libgtest-dev" in output and "provide_python test" in output and "cargo" in output
    assert not re.search(r"clang|shellcheck|lanes|\bgo\b", output)


@pytest.mark.parametrize("library, status, said", [
    ("liblz4", 0, "Linking CXX executable firn_cli"), ("libabsent", 1, "'libabsent'")])
def test_without_apt_the_build_starts_and_names_a_missing_library(dev, tmp_path, library, status, said):
    (tmp_path / "main.cc").write_text("int main() {}\n")
    (tmp_path / "CMakeLists.txt").write_text(
        f"cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\nfind_package(PkgConfig)\npkg_check_modules(it REQUIRED {library})\n"
        "add_executable(firn_cli main.cc)\n")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    code, output = dev("""mkdir tools; ln -s /usr/bin/* tools; rm tools/apt* tools/dpkg*
        for name in g++ cmake; do ln -sf "$(command -v $name)" tools; done
        PATH=$PWD/tools; build_program""", stand_ins="")
    assert code == status and said in output and "installing nothing" in output


@pytest.mark.parametrize("lanes, failing, status, said", [
    ("", "none", 0, "true test\ntrue check\n"), ("", "test", 1, "true test\n"),
    ("", "check", 1, "true test\ntrue check\n"), ("lint full", "none", 0, "true check lint full\n")])
def test_ci_runs_the_tests_and_then_the_release_check(dev, lanes, failing, status, said):
    script = f'#!/bin/sh\necho $CI "$@"; [ $1 != {failing} ]'
    assert dev(f"echo '{script}' >dev; .ci/run {lanes}") == (status, said)


def test_a_warning_fails_the_tests_but_not_the_program_that_they_share(dev, tmp_path):
    (tmp_path / "main.cc").write_text("int main() { int unused; }\n")
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\nadd_compile_options(-Wall)\nadd_executable(firn_cli main.cc)\n")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    nothing = "install_packages() { :; }; provide_llhttp() { :; }; provide_node_modules() { :; }"
    code, output = dev("build_program", stand_ins=nothing)
    assert code == 0 and "warning: unused variable" in output
    for _ in range(2):
        code, output = dev("build_targets dev all", stand_ins=nothing)
        assert code == 1 and "warning: unused variable" in output and "warnings are errors" in output
    (tmp_path / "main.cc").write_text("int main() {}\n")
    assert dev("build_program", stand_ins=nothing)[0] == 0
    code, output = dev("build_targets dev all", stand_ins=nothing)
    assert code == 0 and "no work to do" in output


def test_a_precompiled_header_follows_each_edit_of_its_source(dev, tmp_path):
    (tmp_path / "all.h").write_text('#include "part.h"\n')
    (tmp_path / "empty.cc").touch()
    for edited in ("first_edit", "second_edit"):
        (tmp_path / "all.h.gch").unlink(missing_ok=True)
        for name in ("original", edited):
            (tmp_path / "part.h").write_text(f"int {name};\n")
            assert dev("CCACHE_DIR=$PWD/cache cmake/compile.sh g++ -x c++-header -include all.h "
                       "-o all.h.gch -c empty.cc")[0] == 0
            assert name.encode() in (tmp_path / "all.h.gch").read_bytes()


def test_clones_share_sanitized_objects_unless_their_precompiled_headers_differ(dev, tmp_path):
    for clone, value, hits in (("first", 3, 0), ("second", 3, 1), ("third", 4, 1)):
        root = tmp_path / clone
        shutil.copytree(tmp_path / "cmake", root / "cmake")
        shutil.copy(ROOT / "CMakePresets.json", root)
        (root / "value.h").write_text(f"#define VALUE {value}\n")
        (root / "main.cc").write_text("int main() { return VALUE; }\n")
        (root / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\nadd_executable(app main.cc)\ntarget_include_directories(app PRIVATE .)\n"
            "target_precompile_headers(app PRIVATE <value.h>)\n")
        code, output = dev(f"""export CCACHE_DIR=$PWD/cache; cd {clone}; CCACHE_BASEDIR=$PWD
            compile tsan app; ccache --print-stats; build/tsan/app""")
        assert code == value, output
        assert sum(map(int, re.findall(r"(?m)^(?:direct|preprocessed)_cache_hit\t(\d+)", output))) == hits


@pytest.mark.parametrize("command", ["mv", "cp -a"])
def test_a_moved_or_copied_checkout_builds_its_own_sources(dev, tmp_path, command):
    (tmp_path / "old").mkdir()
    (tmp_path / "old/main.cc").write_text("int main() {}\n")
    (tmp_path / "old/CMakeLists.txt").write_text("cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\nadd_executable(app main.cc)\n")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path / "old")
    code, output = dev(f"""mv cmake old; (cd old; compile program app); {command} old new; cd new
        echo 'int main() {{ return 7; }}' >main.cc; compile program app; build/program/app""")
    assert code == 7 and output.count("the checkout has moved") == 1


def test_a_build_folder_follows_the_compiler_on_the_path(dev, tmp_path):
    (tmp_path / "main.cc").write_text("int main() { return __GNUC__ >= 16 ? 7 : 1; }\n")
    (tmp_path / "CMakeLists.txt").write_text("cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\nadd_executable(app main.cc)\n")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    code, output = dev("""mkdir old; ln -s /usr/bin/g++ old; (PATH=$PWD/old:$PATH; compile program app)
        compile program app; compile program app; build/program/app""")
    assert code == 7 and output.count("the toolchain has changed") == 1


def test_a_presets_new_compiler_keeps_its_other_variables(dev, tmp_path):
    (tmp_path / "CMakeLists.txt").write_text("cmake_minimum_required(VERSION 4.4)\nproject(p CXX)\n")
    shutil.copy(ROOT / "CMakePresets.json", tmp_path)
    code, output = dev("""configure release; sed -i 's,"g++","/usr/bin/g++",' CMakePresets.json; configure release""")
    assert code == 0, output
    assert "CMAKE_BUILD_TYPE:STRING=Release" in (tmp_path / "build/release/CMakeCache.txt").read_text()


def test_without_root_or_sudo_the_missing_packages_are_named(dev):
    code, output = dev("""id() { echo 1000; }; dpkg-query() { :; }; apt-get() { :; }
        grep() { false; }; PATH=
        install_packages one two""")
    assert code == 1 and "apt-get install one two" in output


def test_clean_keeps_the_data_of_the_server(dev):
    assert dev("mkdir build/run; touch build/run/data; cmd_clean; find build") == (
        0, "build\nbuild/run\nbuild/run/data\n")


def test_without_a_clone_packages_get_a_time_and_lint_says_what_it_needs(dev):
    code, output = dev("""install_packages() { :; }; compile() { mkdir build/package; }
        cpack() { mkdir "$4"; touch "$4/$SOURCE_DATE_EPOCH.deb"; }
        touch -d @1234 CMakeLists.txt; cmd_package; lint""")
    assert code == 1 and "/1234.deb" in output and "need a git clone" in output


@pytest.mark.parametrize("program, answer, status, said", [
    ("cargo", "echo cargo 1.100.1", 0, ""), ("javac", "echo javac 25", 0, ""),
    ("go", '[ $1 = version ] && echo go version go1.27.5', 0, ""),
    ("cargo", "echo cargo 1.99.0", 1, "needs Rust 1.100 or later, but"),
    ("g++", "echo 'g++ (Debian 12.2.0-14) 12.2.0'", 1, "tools/g++ is 12.2.0: put a newer one first on PATH"),
    ("cmake", "echo broken; false", 1, "does not run: broken"), ("mvn", None, 1, "needs Maven 3.10 or later: install it")])
def test_a_missing_or_old_toolchain_is_named(dev, tmp_path, program, answer, status, said):
    (tmp_path / "tools").mkdir()
    if answer:
        (tmp_path / "tools" / program).write_text(f"#!/bin/sh\n{answer}\n")
        (tmp_path / "tools" / program).chmod(0o755)
    code, output = dev(f'ln -s "$(command -v sort)" tools; PATH=$PWD/tools; require_programs {program}')
    assert code == status and said in output


def test_pythons_packages_are_installed_again_only_after_a_change(dev, tmp_path):
    (tmp_path / "old").mkdir()
    (tmp_path / "old/pyproject.toml").write_text("[dependency-groups]\ntest = []\n")
    code, output = dev("""in_clone() ( provide_python test; echo "$1"; )
        cd old; in_clone first; in_clone same; touch -d @1 build/python/test.installed; in_clone changed
        cd ..; mv old new; cd new; in_clone moved; build/python/bin/pip --version
        sed -i 's/Python .*/Python 3.11.2/' build/python/origin; in_clone upgraded""")
    steps = " ".join(re.findall("installing|first|same|changed|moved|upgraded", output))
    assert code == 0 and steps == "installing first same installing changed installing moved installing upgraded"
