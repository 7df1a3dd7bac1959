# SPDX-License-Identifier: Apache-2.0
"""The compiler of a release: conda-forge's GCC, with the headers and libraries of an old glibc."""
import dataclasses
import json
import pathlib
import re
import shutil

from components import COMMON_LICENCES, CONDA, Component, licence_in
from steps import WORK, Failure, once, output, run

GLIBC = (2, 28)
GLIBC_LIBRARIES = re.compile(r"(lib(c|m|dl|rt|pthread|resolv)|ld-linux-[a-z0-9-]+)\.so\.\d+")
COMPILE_FLAGS = ("-fPIC -ffunction-sections -fdata-sections -fstack-protector-strong "
                 "-D_FORTIFY_SOURCE=2")
# A module with OpenSSL inside must never be unloaded, as Node.js does when a worker ends.
LINK_FLAGS = ("-static-libstdc++ -static-libgcc "
              "-Wl,--gc-sections,--as-needed,-z,relro,-z,now,-z,nodelete")
# CMake must not find this machine's libraries. A build can name more places in FIRN_MORE_ROOTS.
TOOLCHAIN = """\
set(CMAKE_FIND_ROOT_PATH [[{prefix}]] [[{sysroot}]] $ENV{{FIRN_MORE_ROOTS}})
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
list(APPEND CMAKE_PREFIX_PATH [[{prefix}]])
set(CMAKE_C_STANDARD_INCLUDE_DIRECTORIES [[{prefix}/include]])
set(CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES [[{prefix}/include]])
set(CMAKE_SKIP_RPATH ON)
set(PKG_CONFIG_ARGN --static)
set(FIRN_GCC_MIN {gcc})
set(FIRN_S3 ON CACHE STRING "No package of a release may lack buckets")
set(FIRN_CLIENT ON CACHE STRING "No package of a release may lack the client")
"""
CROSS_TOOLCHAIN = """\
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR {name})
set(CMAKE_CROSSCOMPILING_EMULATOR [[{emulator}]])
"""


def conda(folder: pathlib.Path, *packages: str, platform: str = "linux-64") -> pathlib.Path:
    """Installs packages of conda-forge into `folder`, unless they are there."""
    with once(folder / "stamp", packages) as is_needed:
        if is_needed:
            if shutil.which("micromamba") is None:
                raise Failure("a release needs micromamba, for conda-forge's compiler and Python")
            shutil.rmtree(folder, ignore_errors=True)
            run("micromamba", "create", "--yes", "--prefix", folder, "--platform",
                platform, "--override-channels", "--channel", "conda-forge", *packages)
    return folder


def conda_component(folder: pathlib.Path, package: str, name: str, licence: str) -> Component:
    """Describes a package that is installed in `folder`."""
    [file] = folder.glob(f"conda-meta/{package}-[0-9]*.json")
    record = json.loads(file.read_text("utf-8"))
    return Component(CONDA, name, record["version"], record.get("sha256"), licence,
                     {"build": record["build"], "channel": CONDA, "subdir": record["subdir"]},
                     package=package)


@dataclasses.dataclass(frozen=True)
class Machine:
    """A kind of processor, with the names that each ecosystem has for it."""

    name: str
    conda: str
    debian: str
    node: str
    gcc: str  # The newest that conda-forge has for building on x86-64.
    page_bits_max: int  # Of the largest memory page that its kernels use.

    @property
    def folder(self) -> pathlib.Path:
        return WORK / self.name

    @property
    def prefix(self) -> pathlib.Path:
        """Has the static libraries."""
        return self.folder / "prefix"

    @property
    def triple(self) -> str:
        return f"{self.name}-conda-linux-gnu"

    @property
    def toolchain_file(self) -> pathlib.Path:
        return self.folder / "toolchain.cmake"

    @property
    def sysroot(self) -> pathlib.Path:
        return self.folder / "gcc" / self.triple / "sysroot"

    @property
    def emulator(self) -> list[str]:
        """The words that go before one of its programs, to run it here."""
        return [] if self == X86_64 else [f"qemu-{self.name}", "-L", str(self.sysroot)]

    def tool(self, name: str) -> pathlib.Path:
        return self.folder / "gcc/bin" / f"{self.triple}-{name}"

    def environment(self) -> dict[str, str]:
        """For configure scripts and pkg-config, which must not find this machine's libraries."""
        tools = {"CC": "gcc", "CXX": "g++", "AR": "ar", "RANLIB": "ranlib", "NM": "nm"}
        return {**{variable: str(self.tool(name)) for variable, name in tools.items()},
                "CFLAGS": COMPILE_FLAGS, "CXXFLAGS": COMPILE_FLAGS,
                "CPPFLAGS": f"-I{self.prefix}/include", "LDFLAGS": f"-L{self.prefix}/lib {LINK_FLAGS}",
                "PKG_CONFIG_LIBDIR": f"{self.prefix}/lib/pkgconfig:{self.prefix}/share/pkgconfig",
                "PKG_CONFIG_PATH": "", "CMAKE_TOOLCHAIN_FILE": str(self.toolchain_file),
                "CMAKE_GENERATOR": "Ninja"}

    def provide(self) -> None:
        gcc = conda(self.folder / "gcc", f"gxx_impl_{self.conda}={self.gcc}",
                    f"sysroot_{self.conda}={GLIBC[0]}.{GLIBC[1]}")
        for specs in gcc.glob("lib/gcc/*/*/specs"):  # Would add the compiler's folder as an RPATH.
            specs.unlink()
        text = TOOLCHAIN.format(prefix=self.prefix, sysroot=self.sysroot, gcc=self.gcc)
        if self != X86_64:
            text += CROSS_TOOLCHAIN.format(name=self.name, emulator=";".join(self.emulator))
        if not self.toolchain_file.exists() or self.toolchain_file.read_text("utf-8") != text:
            self.toolchain_file.write_text(text, encoding="utf-8")

    def runtime(self) -> list[Component]:
        """The compiler's libraries, which are linked into every binary."""
        gcc = self.folder / "gcc"
        licence = (licence_in(gcc, ["share/licenses/gcc/RUNTIME.LIBRARY.EXCEPTION"])
                   + f"\nThe GPL is in {COMMON_LICENCES}/GPL-3.\n")
        return [conda_component(gcc, f"{package}-devel_{self.conda}", name, licence)
                for package, name in (("libstdcxx", "libstdc++"), ("libgcc", "libgcc"))]

    def check_needs_only_glibc(self, binary: pathlib.Path) -> None:
        facts = output(self.tool("readelf"), "--wide", "--dynamic", "--version-info", binary,
                       environment={"LC_ALL": "C"})
        needs = [name for name in re.findall(r"\(NEEDED\).*\[(.*)\]", facts)
                 if not GLIBC_LIBRARIES.fullmatch(name)]
        needs += re.findall(r"\(R(?:UN)?PATH\).*\[(.*)\]", facts)
        needs += [f"glibc {major}.{minor}" for major, minor in re.findall(r"GLIBC_(\d+)\.(\d+)", facts)
                  if (int(major), int(minor)) > GLIBC]
        if needs:
            raise Failure(f"{binary} would not run everywhere: it needs {', '.join(sorted(set(needs)))}")


X86_64 = Machine("x86_64", conda="linux-64", debian="amd64", node="x64", gcc="16.2", page_bits_max=12)
ARM64 = Machine("aarch64", conda="linux-aarch64", debian="arm64", node="arm64", gcc="15.2", page_bits_max=16)
MACHINES = (X86_64, ARM64)
