# SPDX-License-Identifier: Apache-2.0
"""Programs that were compiled for the last release run with the libraries of FIRN_BUILD.

CXX and CXXFLAGS are those of that build, and FIRN_PRELOAD is its sanitizer's runtime, if any."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

from releases import LAST_RELEASE, extract

BUILD = pathlib.Path(os.environ["FIRN_BUILD"])
SONAME_SUFFIX = ".so.0.7"
# A line for each function: LIBRARY NAME@@VERSION.
SYMBOLS = [line.split() for line in pathlib.Path(__file__).with_name("symbols.txt").read_text().splitlines()]


def run(*command, cwd=None, **environment):
    done = subprocess.run(command, cwd=cwd, env=os.environ | environment, text=True, check=False,
                          capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def c_versions(symbols):
    return {each.split("@@")[1] for each in symbols if each.startswith("firn_")}


@pytest.fixture(name="release")
def _release(tmp_path):
    """With another SONAME, the release's programs do not load these libraries, and are rebuilt."""
    release = extract(LAST_RELEASE, tmp_path, "include", "docs", "cmake")
    soname = re.search(r"FIRN_COMPATIBLE_VERSION ([\d.]+)", (release / "cmake/Library.cmake").read_text())
    if f".so.{soname[1]}" != SONAME_SUFFIX:
        shutil.copytree(pathlib.Path(__file__).parents[2] / "include", release / "include",
                        dirs_exist_ok=True)
    return release


def blocks(page, language):
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", page.read_text("utf-8"))


@pytest.mark.parametrize("library", sorted({library for library, _ in SYMBOLS}))
def test_symbols_keep_their_versions_and_new_c_functions_get_new_ones(library):
    if not (path := BUILD / (library + SONAME_SUFFIX)).exists() and library != "libfirn":
        pytest.skip(f"built without {library}")
    released = {symbol for owner, symbol in SYMBOLS if owner == library}
    exported = set(run("nm", "-D", "--defined-only", path).split())
    assert released - exported == set()
    assert c_versions(exported - released) & c_versions(released) == set(), (
        "list them in a new node of the version script in cmake/")


@pytest.mark.parametrize("linked", [["libfirn" + SONAME_SUFFIX], ["libfirn.a", "-llz4", "-lzstd"]])
def test_the_cpp_recipes_run_with_the_layouts_of_the_released_headers(release, linked):
    program, *recipes = blocks(release / "docs/reference/cpp-recipes.md", "cpp")
    body = "".join(f"{{\n{recipe}}}\n" for recipe in recipes)
    (release / "recipes.cc").write_text(program.replace("// The recipe goes here.", body))
    run(os.environ["CXX"], "-std=c++20", *os.environ["CXXFLAGS"].split(), "-Iinclude", "recipes.cc",
        BUILD / linked[0], *linked[1:], "-o", "recipes", cwd=release)
    printed = run("./recipes", cwd=release, LD_LIBRARY_PATH=str(BUILD))
    assert printed and printed.splitlines() == re.findall(r"// Prints: (.*)", body)


def test_the_c_example_runs_with_the_released_header(release):
    program, = blocks(release / "docs/library/cpp.md", "c")
    (release / "hello.c").write_text(program)
    run("gcc", "-Iinclude", "hello.c", BUILD / ("libfirn" + SONAME_SUFFIX), "-o", "hello", cwd=release)
    assert run("./hello", cwd=release, LD_LIBRARY_PATH=str(BUILD),
               LD_PRELOAD=os.environ["FIRN_PRELOAD"]) == "user:2 is Bob\n"
