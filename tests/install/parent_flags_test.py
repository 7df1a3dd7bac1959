# SPDX-License-Identifier: Apache-2.0
"""Builds Firn inside a project that has its own link-time optimisation or sanitizer. Only the build
rules matter, so the sources are empty, except for one file."""
import shutil
import signal
import subprocess

import pytest

from clone import ROOT
from shared_object import run

PROJECT = """cmake_minimum_required(VERSION 4.4)
project(app CXX)
{settings}
add_subdirectory({source} firn)
add_executable(app app.cc)
target_link_libraries(app PRIVATE firn::firn)
"""
FUNCTION = """int ByteAt(int index) { char* volatile bytes = new char[2]{}; return bytes[index]; }
namespace firn { struct Options { Options(); }; Options::Options() {} }
"""
PROGRAM = "int ByteAt(int); int main(int count, char**) { return ByteAt(count); }"


@pytest.fixture(name="source", scope="module")
def _source(tmp_path_factory):
    source = tmp_path_factory.mktemp("firn")
    shutil.copy(ROOT / "CMakeLists.txt", source)
    for folder in ("cmake", "include", "src"):
        shutil.copytree(ROOT / folder, source / folder)
    for path in source.glob("src/**/*.cc"):
        path.write_text(FUNCTION if path.name == "crc.cc" else "")
    return source


def build(source, folder, compiler, settings):
    (folder / "CMakeLists.txt").write_text(PROJECT.format(settings=settings, source=f'"{source}"'))
    (folder / "app.cc").write_text(PROGRAM)
    run("cmake", "-S", folder, "-B", folder / "build", "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
        f"-DCMAKE_CXX_COMPILER={compiler}")
    run("cmake", "--build", folder / "build")
    return folder / "build/app"


@pytest.mark.parametrize("compiler, settings", [
    ("g++", "add_compile_options(-flto)"),
    ("g++", "add_definitions(-flto)"),
    ("clang++-19", "set(CMAKE_CXX_FLAGS -flto=thin)\nadd_link_options(-fuse-ld=lld-19)")])
def test_builds_with_each_way_to_optimise_at_link_time(source, tmp_path, compiler, settings):
    assert run(build(source, tmp_path, compiler, settings)) == ""


@pytest.mark.parametrize("compiler", ["g++", "clang++-19"])
def test_installs_machine_code_if_one_configuration_is_optimised(source, tmp_path, compiler):
    program = build(source, tmp_path, compiler,
                    "set(CMAKE_INTERPROCEDURAL_OPTIMIZATION_RELEASE ON)\nset(FIRN_INSTALL ON)")
    assert run(program) == ""
    for library in ("libfirn.a", "libfirn_s3.a", "libfirn_client.a"):
        assert ".gnu.lto_" not in run("readelf", "-SW", tmp_path / "build/firn" / library)
    assert "_ZN4firn7OptionsC1Ev.own" in run("nm", tmp_path / "build/firn/libfirn.a")


def test_the_linker_can_drop_unused_functions(source, tmp_path):
    program = build(source, tmp_path, "g++", "set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)\n"
                    "add_compile_options(-ffunction-sections)\nadd_link_options(-Wl,--gc-sections)")
    symbols = run("nm", program)
    assert "ByteAt" in symbols and "Options" not in symbols


def test_make_repeats_a_link_time_optimisation_that_was_killed(source, tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(PROJECT.format(settings="", source=f'"{source}"'))
    (tmp_path / "app.cc").write_text(PROGRAM)
    launcher = tmp_path / "link.sh"
    launcher.write_text('while [ "$1" != -o ]; do shift; done; : >"$2"; kill -KILL 0')
    run("cmake", "-S", tmp_path, "-B", tmp_path / "build", "-G", "Unix Makefiles",
        "-DCMAKE_CXX_COMPILER=g++", "-DCMAKE_INTERPROCEDURAL_OPTIMIZATION=ON",
        f"-DCMAKE_CXX_LINKER_LAUNCHER=sh;{launcher}", start_new_session=True)
    make = ["cmake", "--build", tmp_path / "build"]
    assert subprocess.run(make, start_new_session=True, check=False).returncode == -signal.SIGKILL
    launcher.write_text('exec "$@"')
    run(*make)
    assert run(tmp_path / "build/app") == ""


@pytest.mark.parametrize("settings", [
    "set(CMAKE_CXX_FLAGS -fsanitize=address)",
    "add_definitions(-fsanitize=address)\nadd_link_options(-fsanitize=address)",
    "add_library(checks INTERFACE)\ntarget_compile_options(checks INTERFACE -flto -fsanitize=address)\n"
    "link_libraries(checks -fsanitize=address)",
    "add_compile_options($<$<CONFIG:Release>:-fsanitize=address>)\nadd_link_options(-fsanitize=address)"])
def test_a_sanitizer_checks_the_library_too(source, tmp_path, settings):
    program = build(source, tmp_path, "g++", f"set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)\n{settings}")
    done = subprocess.run([program, "beyond"], capture_output=True, text=True, check=False)
    assert "heap-buffer-overflow" in done.stderr
