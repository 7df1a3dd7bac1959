# SPDX-License-Identifier: Apache-2.0
"""Builds the program with conda-forge's compiler and libraries, which are much newer than Debian's,
and runs those tests on it that depend most on protobuf, nghttp2 and OpenSSL."""
import os
import shutil
import sys

import pytest

from clone import ROOT
from shared_object import dynamic, run
from toolchains import VERSIONS, install_from_conda

# llhttp and protozero come from the host.
PACKAGES = f"""gcc_linux-64>={VERSIONS["GCC"]} gxx_linux-64>={VERSIONS["GCC"]} cmake>={VERSIONS["CMake"]}
    ninja pkg-config libprotobuf>=7.35 asio
    cli11 expat jemalloc leveldb libcurl libedit libnghttp2 libxcrypt lz4-c nlohmann_json openssl
    simdjson snappy spdlog tomlplusplus xxhash yaml zlib zstd""".split()
TESTS = (("smoke/serve_test.py",), ("smoke/tls_test.py",), ("etcd/gateway_test.py",),
         ("cluster/failover_test.py",), ("interop/interop_test.py", "-k", "grpcio"))


def test_the_server_builds_and_serves(tmp_path):
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba")
    prefix, build = tmp_path / "prefix", tmp_path / "build"
    install_from_conda(prefix, *PACKAGES)
    shutil.copytree("/usr/include/protozero", prefix / "include/protozero")
    cmake = ("micromamba", "run", "-p", prefix, "cmake")
    run(*cmake, "-S", ROOT, "-B", build, "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}",
        "-DFIRN_TESTS=OFF", "-DCMAKE_BUILD_TYPE=Release",
        "-DCMAKE_CXX_FLAGS_RELEASE=-O0 -DNDEBUG")  # Abseil's headers need the NDEBUG of its library.
    run(*cmake, "--build", build, "-j", len(os.sched_getaffinity(0)), "--target", "firn_cli")
    program = build / "bin/firn"
    assert any(name.startswith("libprotobuf") and (prefix / "lib" / name).exists()
               for name in dynamic(program, "NEEDED"))
    for path, *options in TESTS:
        run(sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "thread_failures",
            ROOT / "tests" / path, *options, env={**os.environ, "FIRN_PROGRAM": str(program)})
