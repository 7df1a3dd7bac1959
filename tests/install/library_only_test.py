# SPDX-License-Identifier: Apache-2.0
"""Builds and installs only the library (-DFIRN_SERVER=OFF), with the server's dependencies hidden
from CMake. Checks the installed files, symbols and library dependencies."""
import os
import pathlib
import re
import tempfile

from clone import ROOT
from node_url import expecting_put
from shared_object import (ENGINE_LIBRARIES, defined, dynamic, exported, needed_besides, run,
                           words_of_headers)

SERVER_PACKAGES = ("CLI11", "GTest", "Protobuf", "gRPC")
INSTALLED = r"""include/firn/\w+\.h
|lib/libfirn(_s3|_client)?\.(a|so|so\.\d+\.\d+|so\.\d+\.\d+\.\d+)
|lib/cmake/Firn/Firn(Config|ConfigVersion|(S3|Client)?Targets(-\w+)?)\.cmake
|lib/pkgconfig/firn(-s3|-client)?\.pc"""


class TestLibraryOnly:
    @classmethod
    def setup_class(cls):
        cls.folder = tempfile.TemporaryDirectory()
        root = pathlib.Path(cls.folder.name)
        build, cls.prefix = root / "build", root / "prefix"
        run("cmake", "-S", ROOT, "-B", build, "-G", "Ninja", "-DFIRN_SERVER=OFF",
            "-DFIRN_TESTS=OFF", "-DCMAKE_INSTALL_LIBDIR=lib", "-DCMAKE_BUILD_TYPE=Release",
            "-DCMAKE_INTERPROCEDURAL_OPTIMIZATION=ON",
            *[f"-DCMAKE_DISABLE_FIND_PACKAGE_{package}=ON" for package in SERVER_PACKAGES])
        run("cmake", "--build", build)
        run("cmake", "--install", build, "--prefix", cls.prefix)
        cls.library = cls.prefix / "lib/libfirn.so"
        cls.archive = cls.prefix / "lib/libfirn.a"

    @classmethod
    def teardown_class(cls):
        cls.folder.cleanup()

    def test_nothing_but_the_library_is_installed(self):
        files = [str(path.relative_to(self.prefix)) for path in self.prefix.rglob("*")
                 if not path.is_dir()]
        assert "lib/libfirn.so" in files
        pattern = re.compile(INSTALLED, re.VERBOSE)
        assert [name for name in files if not pattern.fullmatch(name)] == []

    def test_the_shared_library_needs_nothing_but_the_codecs(self):
        needed = dynamic(self.library, "NEEDED")
        assert needed_besides(self.library, *ENGINE_LIBRARIES) == []
        assert any(name.startswith("liblz4.") for name in needed), needed
        assert dynamic(self.library, "SONAME") == ["libfirn.so.0.7"]

    def test_the_shared_library_exports_what_its_headers_declare_and_nothing_else(self):
        declared = words_of_headers(self.prefix / "include")
        names = exported(self.library)
        assert any(name.startswith("firn::Database::Open(") for name in names), names
        for name in names:
            if name.startswith("firn_"):  # The C API.
                assert name in declared
                continue
            if name.startswith("firn::remote::RegisterConnector("):  # For libfirn_client.
                continue
            # Programs derive from classes such as ObjectStore.
            owner = re.sub(r"^(typeinfo|typeinfo name|vtable) for ", "", name)
            match = re.fullmatch(r"firn::((?:~?\w+::)*~?\w+).*", owner)
            assert match is not None, name
            for word in match[1].split("::"):
                if not word.startswith("operator"):
                    assert word.lstrip("~") in declared, name

    def test_honors_install_folders_outside_the_prefix(self):
        with tempfile.TemporaryDirectory() as build:
            run("cmake", "-S", ROOT, "-B", build, "-G", "Ninja", "-DFIRN_SERVER=OFF",
                "-DFIRN_TESTS=OFF", "-DCMAKE_INSTALL_PREFIX=/firn",
                "-DCMAKE_INSTALL_LIBDIR=/libraries", "-DCMAKE_INSTALL_INCLUDEDIR=/headers")
            flags = run("pkg-config", "--cflags", "--libs", "firn",
                        env={**os.environ, "PKG_CONFIG_PATH": build})
            assert flags.split() == ["-I/headers", "-L/libraries", "-lfirn"]

    def test_any_compiler_links_the_static_library(self):
        sections = run("readelf", "-SW", self.archive)
        assert ".text" in sections
        assert ".gnu.lto_" not in sections
        for compiler in ("g++", "clang++-19"):
            program = self.prefix.parent / f"consumer_{compiler}"
            run(compiler, "-std=c++20", "-I", self.prefix / "include",
                ROOT / "tests/install/consumer/main.cc", self.archive, "-llz4", "-lzstd",
                "-o", program)
            assert run(program, f"{program}.db") == "user:1=Alice\n"

    def test_library_for_buckets_exports_only_its_api_and_links_statically(self):
        names = exported(self.prefix / "lib/libfirn_s3.so")
        assert [name for name in names
                if not name.startswith(("firn::OpenObjectStore(", "firn::OpenEncryptedStore(",
                                        "firn::ReadArchiveKey(", "firn::RotateArchiveKey(", "firn_"))] == []
        program = self.prefix.parent / "bucket"
        run("clang++-19", "-std=c++20", "-I", self.prefix / "include",
            ROOT / "tests/install/consumer/bucket.cc", self.prefix / "lib/libfirn_s3.a",
            self.archive, "-lcurl", "-lexpat", "-llz4", "-lzstd", "-o", program)
        assert run(program) == "s3://bucket/app\n"

    def test_another_compiler_links_the_static_client(self):
        program = self.prefix.parent / "client"
        run("clang++-19", "-std=c++20", "-I", self.prefix / "include",
            ROOT / "tests/install/consumer/main.cc", "-Wl,-u,firn_client_enable",
            self.prefix / "lib/libfirn_client.a", self.archive,
            "-lnghttp2", "-lssl", "-lcrypto", "-llz4", "-lzstd", "-o", program)
        with expecting_put() as url:
            run(program, url)

    def test_builds_without_buckets_if_their_dependencies_are_missing(self):
        with tempfile.TemporaryDirectory() as build:
            output = run("cmake", "-S", ROOT, "-B", build, "-G", "Ninja", "-DFIRN_SERVER=OFF",
                         "-DFIRN_TESTS=OFF", "-DCMAKE_DISABLE_FIND_PACKAGE_nlohmann_json=ON")
            assert "without libfirn_s3" in output
            assert "firn_s3" not in run("ninja", "-C", build, "-t", "targets", "all")

    def test_static_library_contains_no_test_hooks(self):
        names = defined(self.archive)
        assert "firn::PosixFileSystem()" in names
        seams = [name for name in names
                 if re.search(r"firn::(MemoryFile|MemoryLog|Faulty|Stepped)\w*::|testing::", name)]
        assert seams == []
