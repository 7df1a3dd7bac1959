# SPDX-License-Identifier: Apache-2.0
"""Projects and programs that were made for 0.2.0 work with the installed library of FIRN_BUILD.

CXX and CXXFLAGS are those of that build, and FIRN_PRELOAD is its sanitizer's runtime, if any."""
import os
import pathlib
import subprocess
import tarfile

import pytest

HERE = pathlib.Path(__file__).resolve().parent
CONSUMER = HERE.parent / "install/consumer"
SONAME = "libfirn.so.0.2"
RELEASED = (HERE / "symbols_0.2.0.txt").read_text().split()  # As NAME@@VERSION.


def run(*command, **environment):
    done = subprocess.run(command, env=os.environ | environment, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(name="prefix", scope="module")
def _prefix(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("prefix")
    for component in ("library", "development"):
        run("cmake", "--install", os.environ["FIRN_BUILD"], "--prefix", prefix,
            "--component", component)
    return prefix


def make_link_time_library(folder):
    """Builds what a linker sees of 0.2.0: its SONAME and versioned C symbols, without code."""
    symbols = [each.split("@@") for each in RELEASED if each.startswith("firn_")]
    (folder / "stub.c").write_text("".join(f"void {name}(void) {{}}\n" for name, _ in symbols))
    (folder / "stub.map").write_text("".join(
        f"{node} {{ {' '.join(name + ';' for name, version in symbols if version == node)} }};\n"
        for node in sorted({version for _, version in symbols})))
    run("gcc", "-shared", "-fPIC", folder / "stub.c", f"-Wl,-soname,{SONAME}",
        f"-Wl,--version-script={folder}/stub.map", "-o", folder / "libfirn.so")


def test_a_c_program_linked_with_0_2_runs(prefix, tmp_path):
    with tarfile.open(HERE / "c-program-0.2.0.tar.xz") as archive:
        archive.extractall(tmp_path)
    make_link_time_library(tmp_path)
    program = tmp_path / "program"
    run("gcc", "-std=c99", "-I", tmp_path, tmp_path / "program.c", "-L", tmp_path, "-lfirn",
        "-Wl,-z,now", "-o", program)
    needs = run("readelf", "--version-info", program)
    assert f"File: {SONAME} " in needs and "Name: FIRN_0.2.1 " in needs
    run(program, tmp_path / "db", LD_LIBRARY_PATH=str(next(prefix.rglob(SONAME)).parent),
        LD_PRELOAD=os.environ["FIRN_PRELOAD"])


def test_a_cpp_program_compiled_with_the_headers_of_0_2_runs(prefix, tmp_path):
    with tarfile.open(HERE / "headers-0.2.0.tar.xz") as archive:
        archive.extractall(tmp_path)
    library = next(prefix.rglob(SONAME))
    for linked in ([library], [library.with_name("libfirn.a"), "-llz4", "-lzstd"]):
        folder = tmp_path / linked[0].name
        folder.mkdir()
        run(os.environ["CXX"], "-std=c++20", *os.environ["CXXFLAGS"].split(), "-I", tmp_path,
            HERE / "program_0.2.0.cc", *linked, "-o", folder / "program")
        run(folder / "program", folder / "db", LD_LIBRARY_PATH=str(library.parent))


def test_symbols_keep_their_versions_and_new_c_functions_get_new_ones(prefix):
    exported = set(run("nm", "-D", "--defined-only", next(prefix.rglob(SONAME))).split())
    assert set(RELEASED) - exported == set()
    added = {name for name in exported - set(RELEASED) if name.startswith("firn_")}
    assert added and {name for name in added if "@@FIRN_0.2" in name} == set(), (
        "list them in the newest node of cmake/firn.map")


def test_a_project_that_asks_for_0_2_builds(prefix, tmp_path):
    assert "find_package(Firn 0.2 " in (CONSUMER / "CMakeLists.txt").read_text()
    run("cmake", "-S", CONSUMER, "-B", tmp_path, f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", tmp_path)
    for name in ("consumer", "consumer_shared"):
        assert run(tmp_path / name, tmp_path / f"{name}.db") == "user:1=Alice\n"


def test_pkg_config_accepts_a_request_for_0_2(prefix):
    folder = str(next(prefix.rglob("firn.pc")).parent)
    assert "-lfirn" in run("pkg-config", "--libs", "firn >= 0.2", PKG_CONFIG_PATH=folder).split()
