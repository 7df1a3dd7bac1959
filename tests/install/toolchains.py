# SPDX-License-Identifier: Apache-2.0
"""Puts the toolchains that the manual names on the PATH of a minimal Debian, whose own are too old.
Each has a folder in /opt, and only its own programs in /usr/local/bin."""
import re
import shutil

from bare_debian import run
from clone import ROOT

# Such as {"GCC": "16"}, from TOOLCHAINS of ./dev.
VERSIONS = dict(re.findall(r"\]='(\S+) ([\d.]+)'", (ROOT / "tests/lanes/programs.sh").read_text("utf-8")))
GCC_PREFIX = "x86_64-conda-linux-gnu-"


def install_from_conda(folder, *arguments):
    assert shutil.which("micromamba"), "the toolchains come from conda-forge: install micromamba"
    run("micromamba", "create", "--yes", "--prefix", folder, "--override-channels",
        "--channel", "conda-forge", *arguments)


def _install(system, prefix, *arguments):
    """Returns the host's path of `prefix`."""
    folder = system.root / prefix[1:]
    install_from_conda(folder, "--relocate-prefix", prefix, *arguments)
    return folder


def _link(system, prefix, *programs):
    for program in programs:
        (system.root / "usr/local/bin" / program).symlink_to(f"{prefix}/bin/{program}")


def add_gcc(system):
    """With binutils. Without its dependencies, conda-forge's GCC has no C library of its own, so it
    needs Debian's libc6-dev."""
    parts = ("gcc_impl_linux-64 gxx_impl_linux-64 libgcc-devel_linux-64 libstdcxx-devel_linux-64"
             " libgcc libstdcxx").split()
    folder = _install(system, "/opt/gcc", "--no-deps", "binutils_impl_linux-64", "ld_impl_linux-64",
                      *(f"{part}={VERSIONS['GCC']}" for part in parts))
    for program in folder.glob(f"bin/{GCC_PREFIX}*"):
        path = f"/opt/gcc/bin/{program.name}"
        command = system.root / "usr/local/bin" / program.name.removeprefix(GCC_PREFIX)
        if command.name in ("cc", "c++", "cpp", "gcc", "g++"):
            command.write_text(f'#!/bin/sh\nexec {path} --sysroot=/ "$@"\n', "utf-8")
            command.chmod(0o755)
        else:
            command.symlink_to(path)
    (system.root / "etc/ld.so.conf.d/00-gcc.conf").write_text("/opt/gcc/lib\n", "utf-8")
    system.run("ldconfig")


def add_cmake(system):
    folder = _install(system, "/opt/cmake", f"cmake={VERSIONS['CMake']}")
    # CMake searches its own prefix too. Its curl, OpenSSL and zstd would hide a missing package.
    for part in "include", "lib/cmake", "lib/pkgconfig":
        shutil.rmtree(folder / part)
    for library in *folder.glob("lib/*.a"), *folder.glob("lib/*.so"):
        library.unlink()
    _link(system, "/opt/cmake", "cmake", "cpack", "ctest")


def add_python(system):
    version = VERSIONS["Python"]
    _install(system, "/opt/python", f"python={version}",
             f"python_abi=*=*_cp{version.replace('.', '')}")  # With the GIL.
    _link(system, "/opt/python", "python3")


def add_nodejs(system):
    _install(system, "/opt/node", f"nodejs={VERSIONS['Node.js']}")
    _link(system, "/opt/node", "node", "npm", "npx")


def add_rust(system):
    """Mounts the host's, because conda-forge's is too old. It needs a C compiler to link."""
    system.mounts["/opt/rust"] = run("rustc", "--print", "sysroot").strip()
    _link(system, "/opt/rust", "cargo", "rustc")
