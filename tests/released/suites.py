# SPDX-License-Identifier: Apache-2.0
"""Runs one suite of a release's tests, unchanged, against this build.

Each function takes a checkout of the release, replaces the product in it, and returns whether each
test has passed, by its name. A skipped test has no entry, and its runner's output reports it.
Tests of private code do not run (private.py)."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from xml.etree import ElementTree

import firn
import private
from clone import ROOT

Outcomes = dict[str, bool]

# These test the benchmarks and the web pages, which have no promise about their output.
NO_COMMANDS = ("--ignore-glob=bench_*", "--ignore=browser_test.py")
# What takes long is split off, as it is in tests/smoke/CMakeLists.txt.
SLOW = ("demo_test or hostile_input_test or joining_test or kill_test or lost_disk_test or "
        "monitoring_test or stream_test or users_test or real_etcd or (keys_test and many) or "
        "terminal_test or (watch_test and member) or memory_does or midway or "
        "(foreign_paths_test and refuse and not rocksdb)")


def run(*command: str | pathlib.Path, cwd: pathlib.Path, **environment: str) -> tuple[int, str]:
    done = subprocess.run(command, cwd=cwd, env=os.environ | environment, check=False, text=True,
                          errors="replace", stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    print(re.sub(r"(?m)^ok \d+ (?!.*# SKIP).*\n", "", done.stdout), flush=True)
    return done.returncode, done.stdout


def run_pytest(checkout: pathlib.Path, folder: str, *arguments: str, **environment: str) -> Outcomes:
    shutil.rmtree(checkout / "clients/python/firn")
    path = os.environ["PYTHONPATH"].replace(f"{ROOT}/tests/harness", f"{checkout}/tests/harness")
    report = checkout / "report.xml"
    code, _ = run(sys.executable, "-m", "pytest", "-q", "-rs", "--tb=short", f"--junitxml={report}",
                  *arguments, cwd=checkout / folder, PYTHONPATH=path, **environment)
    outcomes = {"(pytest ends)": code in (0, 1)}
    for case in ElementTree.parse(report).iter("testcase"):
        if case.find("skipped") is None:
            file = re.findall(r"\w+_test\b|$", case.attrib["classname"])[0]
            name = f"{file}.py {case.attrib['name']}"
            has_passed = case.find("failure") is None and case.find("error") is None
            outcomes[name] = outcomes.get(name, True) and has_passed
    return outcomes


def commands(checkout: pathlib.Path) -> Outcomes:
    return run_pytest(checkout, "tests/smoke", *NO_COMMANDS, "-k", f"not ({SLOW})")


def slow_commands(checkout: pathlib.Path) -> Outcomes:
    return run_pytest(checkout, "tests/smoke", *NO_COMMANDS, "-k", SLOW)


def archive_commands(checkout: pathlib.Path) -> Outcomes:
    return run_pytest(checkout, "tests/archive", "commands_test.py")


def cluster_commands(checkout: pathlib.Path) -> Outcomes:
    names = ("archive_restore", "backup", "command_line", "keyspace_commands", "recover", "undo")
    files = [path.name for name in names for path in checkout.glob(f"tests/cluster/{name}_test.py")]
    # That test builds another release, for which the checkout lacks git's history.
    return run_pytest(checkout, "tests/cluster", *files, "-k", "not earlier_release")


def python(checkout: pathlib.Path) -> Outcomes:
    private.remove_from_python(checkout / "clients/python", firn.__all__)
    return run_pytest(checkout, "clients/python", "tests")


def replace_package(released: pathlib.Path, current: pathlib.Path, tests: str) -> None:
    """Keeps only the folder `tests` of the released package."""
    kept = (released / tests).rename(released.with_name("kept"))
    shutil.rmtree(released)
    shutil.copytree(current, released, symlinks=True, ignore=shutil.ignore_patterns(tests, "target"))
    kept.rename(released / tests)


def read_tap(file: str, output: str) -> Outcomes:
    outcomes = {f"{file} (ends)": bool(re.search(r"(?m)^1\.\.[1-9]", output))}
    name = file
    for line in output.splitlines():
        if line.startswith("# "):
            name = f"{file} {line[2:]}"
        elif line.startswith(("ok ", "not ok ")):
            outcomes[name] = outcomes.get(name, True) and line.startswith("ok ")
    return outcomes


def node_package(checkout: pathlib.Path) -> pathlib.Path:
    package = checkout / "clients/node"
    replace_package(package, pathlib.Path(os.environ["FIRN_NODE_PACKAGE"]), "test")
    private.remove_from_node(package)
    return package


def node(checkout: pathlib.Path) -> Outcomes:
    package = node_package(checkout)
    shutil.copy(ROOT / "clients/node/index.d.ts", package)
    code, _ = run("node", "node_modules/.bin/tsc", "--noEmit", "--strict", "--types", "node",
                  "test/types.ts", cwd=package)
    outcomes = {"types.ts": code == 0}
    for file in sorted(package.glob("test/*-test.js")):
        if not re.search(r"\b(test|suite)\(", file.read_text("utf-8")):
            continue  # All its tests were private.
        code, output = run("node", file, cwd=package, FIRN_PYTHON=sys.executable,
                           FIRN_SOURCE=str(ROOT))
        found = read_tap(file.name, output)
        outcomes |= found | {f"{file.name} (exit code)": code == int(not all(found.values()))}
    return outcomes


def node_cluster(checkout: pathlib.Path) -> Outcomes:
    """Leaves out abstract-level's suite, which gets its keyspaces from a private class."""
    return run_pytest(checkout, "tests/cluster", "nodejs_test.py", "-k", "not abstract_level",
                      FIRN_NODE_PACKAGE=str(node_package(checkout)))


def connection(checkout: pathlib.Path) -> Outcomes:
    return run_pytest(checkout, "tests/database", "connection_test.py")


def cargo_target() -> str:
    return os.environ["CARGO_TARGET_DIR"] + "-released"


def rust(checkout: pathlib.Path) -> Outcomes:
    crate = checkout / "clients/rust"
    replace_package(crate, ROOT / "clients/rust", "tests")
    private.remove_from_rust(crate)
    for folder in ("include", "src"):  # The crate has links to them.
        shutil.rmtree(checkout / folder)
        shutil.copytree(ROOT / folder, checkout / folder)
    _, output = run("cargo", "test", "--locked", "--test=api", "--no-default-features",
                    f"--features={os.environ['FIRN_FEATURES']}", cwd=crate,
                    CARGO_TARGET_DIR=cargo_target())
    results = re.findall(r"(?m)^test (\S+).* \.\.\. (ok|FAILED)$", output)
    outcomes = {name: result == "ok" for name, result in results}
    return outcomes | {"(cargo ends)": bool(results) and "\ntest result: " in output}


def c(checkout: pathlib.Path) -> Outcomes:
    """The program has the header of its release, like one that is not compiled again."""
    build = os.environ["FIRN_LIB_DIR"]
    has_s3 = "s3" in os.environ["FIRN_FEATURES"]
    code, _ = run("gcc", "-std=c99", "-Iinclude", f"-DFIRN_HAS_S3={has_s3:d}",
                  "src/bindings/c/c_test.c", f"-L{build}", *["-lfirn_s3"] * has_s3, "-lfirn",
                  "-o", "c_test", cwd=checkout)
    (checkout / "tmp").mkdir()
    return {"c_test.c": code == 0 and run("./c_test", checkout / "tmp/db", cwd=checkout)[0] == 0}


def build_client(checkout: pathlib.Path, name: str, *command: str | pathlib.Path) -> str:
    """Links a program with this build's shared libraries, including the client of a cluster."""
    code, _ = run(*command, "-pthread", f"-L{os.environ['FIRN_LIB_DIR']}", "-Wl,--no-as-needed",
                  "-lfirn_client", "-lfirn_s3", "-lfirn", "-o", name, cwd=checkout)
    if code != 0:
        sys.exit(f"FAIL {name} does not build")
    return str(checkout / name)


def scenarios(checkout: pathlib.Path) -> Outcomes:
    """The agents for C and C++ have the headers of their release, which checks the layouts."""
    agents = checkout / "tests/scenarios/agents"
    shutil.rmtree(checkout / "clients/rust")
    (checkout / "clients/rust").symlink_to(ROOT / "clients/rust")
    # The lock file names the crate's version and dependencies.
    shutil.copy(ROOT / "tests/scenarios/agents/rust/Cargo.lock", agents / "rust")
    return run_pytest(
        checkout, "tests/scenarios", CARGO_TARGET_DIR=cargo_target(),
        FIRN_C_AGENT=build_client(checkout, "c_agent", "gcc", "-std=gnu99", "-Iinclude",
                                  agents / "c_agent.c"),
        FIRN_CPP_AGENT=build_client(checkout, "cpp_agent", "g++", "-std=c++20", "-Iinclude",
                                    agents / "cpp_agent.cc"))


def model(checkout: pathlib.Path) -> Outcomes:
    """The program is compiled with today's public headers, and the release's own utilities."""
    client = build_client(checkout, "model_client", "g++", "-std=c++20", f"-I{ROOT}/include", "-Isrc",
                          "-Itests", "tests/database/model/main.cc", "src/base/printable.cc",
                          "src/base/text/hex.cc")
    return run_pytest(checkout, "tests/database", "model_test.py", FIRN_MODEL_CLIENT=client)


SUITES: dict[str, Callable[[pathlib.Path], Outcomes]] = {
    suite.__name__: suite
    for suite in (commands, slow_commands, archive_commands, cluster_commands, python, node,
                  node_cluster, connection, rust, c, scenarios, model)}
