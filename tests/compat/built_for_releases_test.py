# SPDX-License-Identifier: Apache-2.0
"""Projects and programs that were made for earlier releases work with the library of FIRN_BUILD.

CXX and CXXFLAGS are those of that build, and FIRN_PRELOAD is its sanitizer's runtime, if any."""
import os
import pathlib
import subprocess
import tarfile

import pytest

HERE = pathlib.Path(__file__).resolve().parent
CONSUMER = HERE.parent / "install/consumer"
SONAME = "libfirn.so.0.2"
RELEASES = sorted(path.name.removeprefix("headers-").removesuffix(".tar.xz")
                  for path in HERE.glob("headers-*.tar.xz"))
PROJECT_WITH_CLIENT = """
cmake_minimum_required(VERSION 3.25)
project(consumer CXX)
find_package(Firn 0.5 CONFIG REQUIRED)
foreach(library client client_shared)
  add_executable(${library} program.o)
  set_target_properties(${library} PROPERTIES LINKER_LANGUAGE CXX)
  target_link_libraries(${library} PRIVATE firn::${library})
endforeach()
"""
each_release = pytest.mark.parametrize("release", RELEASES)


def symbols_of(release: str) -> set[str]:
    """As NAME@@VERSION."""
    return set((HERE / f"symbols_{release}.txt").read_text().split())


def c_versions(symbols: set[str]) -> set[str]:
    return {each.split("@@")[1] for each in symbols if each.startswith("firn_")}


def exported_by(library: pathlib.Path) -> set[str]:
    return set(run("nm", "-D", "--defined-only", library).split())


def run(*command, **environment):
    done = subprocess.run(command, env=os.environ | environment, text=True, check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(name="prefix", scope="module")
def _prefix(tmp_path_factory):
    prefix = tmp_path_factory.mktemp("prefix")
    for component in ("library", "s3", "client", "development"):
        run("cmake", "--install", os.environ["FIRN_BUILD"], "--prefix", prefix,
            "--component", component)
    return prefix


def make_link_time_library(folder: pathlib.Path, release: str) -> None:
    """Builds what a linker sees of a release: its SONAME and versioned C symbols, without code."""
    symbols = [each.split("@@") for each in symbols_of(release) if each.startswith("firn_")]
    (folder / "stub.c").write_text("".join(f"void {name}(void) {{}}\n" for name, _ in symbols))
    (folder / "stub.map").write_text("".join(
        f"{node} {{ {' '.join(name + ';' for name, version in symbols if version == node)} }};\n"
        for node in sorted({version for _, version in symbols})))
    run("gcc", "-shared", "-fPIC", folder / "stub.c", f"-Wl,-soname,{SONAME}",
        f"-Wl,--version-script={folder}/stub.map", "-o", folder / "libfirn.so")


@each_release
def test_a_c_program_linked_with_a_release_runs(prefix, tmp_path, release):
    with tarfile.open(HERE / f"c-program-{release}.tar.xz") as archive:
        archive.extractall(tmp_path)
    make_link_time_library(tmp_path, release)
    program = tmp_path / "program"
    run("gcc", "-std=c99", "-I", tmp_path, tmp_path / "program.c", "-L", tmp_path, "-lfirn",
        "-Wl,-z,now", "-o", program)
    needs = run("readelf", "--version-info", program)
    assert f"File: {SONAME} " in needs
    assert all(f"Name: {version} " in needs for version in c_versions(symbols_of(release)))
    run(program, tmp_path / "db", LD_LIBRARY_PATH=str(next(prefix.rglob(SONAME)).parent),
        LD_PRELOAD=os.environ["FIRN_PRELOAD"])


@each_release
def test_a_cpp_program_compiled_with_the_headers_of_a_release_runs(prefix, tmp_path, release):
    with tarfile.open(HERE / f"headers-{release}.tar.xz") as archive:
        archive.extractall(tmp_path)
    compiler = (os.environ["CXX"], "-std=c++20", *os.environ["CXXFLAGS"].split())
    compiled = tmp_path / "program.o"
    run(*compiler, "-c", "-I", tmp_path, HERE / f"program_{release}.cc", "-o", compiled)
    library = next(prefix.rglob(SONAME))
    for linked in ([library], [library.with_name("libfirn.a"), "-llz4", "-lzstd"]):
        folder = tmp_path / linked[0].name
        folder.mkdir()
        run(*compiler, compiled, *linked, "-o", folder / "program")
        run(folder / "program", folder / "db", LD_LIBRARY_PATH=str(library.parent))


@each_release
def test_symbols_keep_their_versions_and_new_c_functions_get_new_ones(prefix, release):
    released, exported = symbols_of(release), exported_by(next(prefix.rglob(SONAME)))
    assert released - exported == set()
    added = c_versions(exported - released)
    assert added or release == RELEASES[-1]
    assert added & c_versions(released) == set(), "list them in a new node of cmake/firn.map"


@pytest.mark.parametrize("name", ["s3", "client"])
def test_an_optional_library_keeps_its_symbols(prefix, name):
    if not (library := next(prefix.rglob(f"libfirn_{name}.so.0.2"), None)):
        pytest.skip(f"built without libfirn_{name}")
    released = {each for path in HERE.glob(f"{name}_symbols_*.txt")
                for each in path.read_text().split()}
    assert released and released - exported_by(library) == set()


def test_a_project_that_asks_for_0_2_builds(prefix, tmp_path):
    assert "find_package(Firn 0.2 " in (CONSUMER / "CMakeLists.txt").read_text()
    run("cmake", "-S", CONSUMER, "-B", tmp_path, f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", tmp_path)
    for name in ("consumer", "consumer_shared"):
        assert run(tmp_path / name, tmp_path / f"{name}.db") == "user:1=Alice\n"


@pytest.mark.skipif(not os.environ["FIRN_HAS_SERVER"], reason="built without the server")
def test_a_program_of_0_5_0_opens_a_cluster_however_it_links_the_client(prefix, tmp_path):
    import node_url  # It needs the messages that only a build with the server has.

    with tarfile.open(HERE / "headers-0.5.0.tar.xz") as archive:
        archive.extractall(tmp_path)
    compiler = (os.environ["CXX"], "-std=c++20", *os.environ["CXXFLAGS"].split())
    compiled = tmp_path / "program.o"
    run(*compiler, "-c", "-I", tmp_path, HERE / "program_0.5.0.cc", "-o", compiled)
    (tmp_path / "CMakeLists.txt").write_text(PROJECT_WITH_CLIENT)
    build = tmp_path / "build"
    run("cmake", "-S", tmp_path, "-B", build, f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", build)
    flags = run("pkg-config", "--libs", "firn-client >= 0.5.0",
                PKG_CONFIG_PATH=str(next(prefix.rglob("firn.pc")).parent))
    run(*compiler, compiled, *flags.split(), "-o", build / "pkg-config")
    for name in ("client", "client_shared", "pkg-config"):
        with node_url.expecting_put() as url:
            run(build / name, url, LD_LIBRARY_PATH=str(next(prefix.rglob(SONAME)).parent))


@each_release
def test_pkg_config_accepts_a_request_for_a_release(prefix, release):
    folder = str(next(prefix.rglob("firn.pc")).parent)
    flags = run("pkg-config", "--libs", f"firn >= {release}", PKG_CONFIG_PATH=folder)
    assert "-lfirn" in flags.split()
