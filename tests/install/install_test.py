# SPDX-License-Identifier: Apache-2.0
"""Installs FIRN_BUILD into a temporary prefix and builds outside programs against it."""
import os
import pathlib
import re
import subprocess
import tempfile

from clone import ROOT
from shared_object import run

BUILD = pathlib.Path(os.environ["FIRN_BUILD"])
CONSUMER = ROOT / "tests/install/consumer"
COMPILERS = ("g++", "clang++-19")
PEDANTIC = ("-Wall", "-Wextra", "-Wpedantic", "-Wshadow", "-Wconversion", "-Werror")


class TestInstalled:
    @classmethod
    def setup_class(cls):
        cls.folder = tempfile.TemporaryDirectory()
        cls.root = pathlib.Path(cls.folder.name)
        cls.prefix = cls.root / "prefix"
        run("cmake", "--install", BUILD, "--prefix", cls.prefix)
        cls.library = next(cls.prefix.rglob("libfirn.so"))
        packages = next(cls.prefix.rglob("firn.pc")).parent
        cls.environment = dict(os.environ, PKG_CONFIG_PATH=str(packages),
                               LD_LIBRARY_PATH=str(cls.library.parent))

    @classmethod
    def teardown_class(cls):
        cls.folder.cleanup()

    def check(self, program):
        database = self.root / (program.name + ".db")
        assert run(program, database, env=self.environment) == "user:1=Alice\n"

    def flags(self, *options, **environment):
        return run("pkg-config", *options, "firn", env={**self.environment, **environment}).split()

    def compile(self, source, name, *libraries, compiler="g++"):
        program = self.root / name
        run(compiler, "-std=c++20", *self.flags("--cflags"), source, *libraries, "-o", program)
        return program

    def test_a_cmake_project_finds_the_package(self):
        build = self.root / "build"
        run("cmake", "-S", CONSUMER, "-B", build, f"-DCMAKE_PREFIX_PATH={self.prefix}")
        run("cmake", "--build", build)
        self.check(build / "consumer")
        self.check(build / "consumer_shared")
        for name in ("bucket", "bucket_shared"):
            assert run(build / name) == "s3://bucket/app\n"

    def test_shared_library_needs_no_codec_packages(self):
        nothing = {"PKG_CONFIG_LIBDIR": str(self.root)}
        assert "-lfirn" in self.flags("--cflags", "--libs", **nothing)
        build = self.root / "build_without"
        run("cmake", "-S", CONSUMER, "-B", build, f"-DCMAKE_PREFIX_PATH={self.prefix}",
            env={**os.environ, **nothing})
        run("cmake", "--build", build, "--target", "consumer_shared")
        self.check(build / "consumer_shared")

    def test_each_compiler_links_the_static_library(self):
        archive = self.library.with_suffix(".a")
        libraries = [archive if word == "-lfirn" else word
                     for word in self.flags("--libs", "--static")]
        for compiler in COMPILERS:
            self.check(self.compile(CONSUMER / "main.cc", f"static_{compiler}", *libraries,
                                    compiler=compiler))

    def test_first_manual_example_runs_verbatim(self):
        page = (ROOT / "docs/library/cpp.md").read_text("utf-8")
        example = re.search(r"```cpp\n(.*?)```", page, re.S)
        source = self.root / "example.cc"
        source.write_text(example[1], "utf-8")
        program = self.compile(source, "example", *PEDANTIC, *self.flags("--libs"))
        assert run(program, cwd=self.root, env=self.environment) == "user:1 is Alice\n"

    def test_partial_option_initializers_compile_without_warnings(self):
        include = self.prefix / "include"
        for compiler in COMPILERS:
            for standard in ("c++20", "c++23"):
                run(compiler, f"-std={standard}", *PEDANTIC, "-fsyntax-only", "-I", include,
                    CONSUMER / "options.cc")

    def test_each_public_header_is_self_contained_and_checks_the_standard(self):
        include = self.prefix / "include"
        for header in sorted(include.rglob("*.h")):
            command = ["g++", "-fsyntax-only", "-I", include, "-include", header, "-x", "c++",
                       "/dev/null"]
            run(*command, "-std=c++20", "-Wall", "-Wextra", "-Werror")
            older = subprocess.run([*command, "-std=c++17"], capture_output=True, text=True,
                                   check=False)
            if header.name == "c.h":
                assert older.stderr == ""
                continue
            first, *others = re.findall(r"error: (.*)", older.stderr)
            assert "Firn needs C++20" in first
            # Only the note that compilation stopped.
            assert len(others) == 1, older.stderr
