# SPDX-License-Identifier: Apache-2.0
"""Installs the libraries of FIRN_BUILD. Linking libfirn_client must be enough to open a URL."""
import os
import pathlib
import shutil
import subprocess

import pytest

from clone import ROOT
from node_url import expecting_put
from shared_object import ENGINE_LIBRARIES, dynamic, exported, needed_besides, run

SOURCES = ROOT / "tests/install"
COMPILERS = {"c": "gcc", "cpp": "g++"}
PACKAGES = ("libnghttp2-dev", "libprotozero-dev", "libssl-dev")


@pytest.fixture(name="prefix", scope="module")
def _prefix(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("installed")
    for component in ("library", "client", "development"):
        run("cmake", "--install", os.environ["FIRN_BUILD"], "--prefix", folder / "first",
            "--component", component)
    return (folder / "first").rename(folder / "moved")


@pytest.fixture(name="libraries", scope="module")
def _libraries(prefix: pathlib.Path) -> pathlib.Path:
    return next(prefix.rglob("libfirn.so")).parent


@pytest.fixture(name="build", scope="module")
def _build(prefix: pathlib.Path) -> pathlib.Path:
    build = prefix.parent / "build"
    run("cmake", "-S", SOURCES / "client", "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}")
    run("cmake", "--build", build)
    return build


@pytest.mark.parametrize("language", COMPILERS)
@pytest.mark.parametrize("target", ["client", "client_shared", "imported"])
def test_cmake_enables_urls(build: pathlib.Path, language: str, target: str) -> None:
    with expecting_put() as url:
        assert run(build / f"{language}_{target}", url) == "user:1=Alice\n"


@pytest.mark.parametrize("language", COMPILERS)
@pytest.mark.parametrize("linker", ["bfd", "gold"])
@pytest.mark.parametrize("is_static", [False, True])
def test_pkg_config_enables_urls(build: pathlib.Path, libraries: pathlib.Path, tmp_path: pathlib.Path,
                                 language: str, linker: str, is_static: bool) -> None:
    if is_static:  # The linker would prefer the shared libraries.
        libraries = shutil.copytree(libraries, tmp_path / libraries.name, copy_function=os.link,
                                    ignore=shutil.ignore_patterns("*.so*"))
    flags = run("pkg-config", "--libs", *["--static"] * is_static, "firn-client",
                env={**os.environ, "PKG_CONFIG_LIBDIR": str(libraries / "pkgconfig")})
    program = tmp_path / "program"
    run(COMPILERS[language], f"-fuse-ld={linker}", f"-Wl,--as-needed,--gc-sections,-rpath,{libraries}",
        *build.glob(f"CMakeFiles/{language}.dir/**/*.o"), *flags.split(), "-o", program)
    assert any("firn" in name for name in dynamic(program, "NEEDED")) != is_static
    with expecting_put() as url:
        assert run(program, url) == "user:1=Alice\n"


@pytest.mark.parametrize("language", COMPILERS)
@pytest.mark.parametrize("target", ["firn", "firn_shared"])
def test_without_the_library_the_error_names_it(build: pathlib.Path, tmp_path: pathlib.Path,
                                                language: str, target: str) -> None:
    done = subprocess.run([build / f"{language}_{target}", f"firn+unix://ann:secret@{tmp_path}/socket"],
                          cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode != 0
    assert all(name in done.stderr for name in ("libfirn_client", *PACKAGES)), done.stderr
    assert "secret" not in done.stderr
    assert not list(tmp_path.glob("firn*"))


def test_a_build_names_the_missing_packages(tmp_path: pathlib.Path) -> None:
    for package in ("liblz4", "libzstd", "libxxhash"):
        shutil.copy(run("pkg-config", "--path", package).strip(), tmp_path)
    configure = ["cmake", "-S", str(ROOT), "-B", str(tmp_path / "build"), "-G", "Ninja",
                 "-DFIRN_SERVER=OFF", "-DFIRN_TESTS=OFF", "-DCMAKE_IGNORE_PATH=/usr/include"]
    environment = {**os.environ, "PKG_CONFIG_LIBDIR": str(tmp_path), "PKG_CONFIG_PATH": ""}
    notice = run(*configure, env=environment).partition("without libfirn_client")[2]
    required = subprocess.run([*configure, "-DFIRN_CLIENT=ON"], env=environment, capture_output=True,
                              text=True, check=False)
    assert required.returncode != 0
    for package in PACKAGES:
        assert package in notice and package in required.stderr


def test_only_the_client_needs_nghttp2_and_openssl(libraries: pathlib.Path) -> None:
    assert needed_besides(libraries / "libfirn.so", *ENGINE_LIBRARIES) == []
    assert needed_besides(libraries / "libfirn_client.so", "firn", "nghttp2", "ssl", "crypto") == []


def test_the_client_exports_one_function(libraries: pathlib.Path) -> None:
    assert exported(libraries / "libfirn_client.so") == ["firn_client_enable"]
