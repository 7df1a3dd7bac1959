# SPDX-License-Identifier: Apache-2.0
"""Builds Firn inside a project that has its own link-time optimisation or sanitizer. Only the build
rules matter, so the sources are empty, except for one function."""
import shutil
import subprocess

import pytest

from clone import ROOT
from shared_object import run

PROJECT = """cmake_minimum_required(VERSION 3.25)
project(app CXX)
{settings}
add_subdirectory({source} firn)
add_executable(app app.cc)
target_link_libraries(app PRIVATE firn::firn)
"""
FUNCTION = "int ByteAt(int index) { char* volatile bytes = new char[2]{}; return bytes[index]; }"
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
    ("g++", "set(CMAKE_INTERPROCEDURAL_OPTIMIZATION_RELEASE ON)"),
    ("g++", "add_compile_options(-flto)"),
    ("clang++-19", "set(CMAKE_CXX_FLAGS -flto=thin)\nadd_link_options(-fuse-ld=lld-19)")])
def test_builds_with_each_way_to_optimise_at_link_time(source, tmp_path, compiler, settings):
    assert run(build(source, tmp_path, compiler, settings)) == ""


@pytest.mark.parametrize("settings", [
    "set(CMAKE_CXX_FLAGS -fsanitize=address)",
    "add_compile_options($<$<CONFIG:Release>:-fsanitize=address>)\nadd_link_options(-fsanitize=address)"])
def test_a_sanitizer_checks_the_library_too(source, tmp_path, settings):
    program = build(source, tmp_path, "g++", f"set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)\n{settings}")
    done = subprocess.run([program, "beyond"], capture_output=True, text=True, check=False)
    assert "heap-buffer-overflow" in done.stderr
