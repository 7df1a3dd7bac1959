# SPDX-License-Identifier: Apache-2.0
"""The libraries that a release carries, and how each is built. They are Debian's sources, with
Debian's security fixes, and without the features that Firn does not use."""
import dataclasses
import pathlib
import shlex
import shutil
from functools import partial

import debian
from components import Component
from plan import Build, Fetch, Step
from steps import JOBS, emptied, once, run
from toolchain import COMPILE_FLAGS, X86_64, Machine


@dataclasses.dataclass(frozen=True)
class Library:
    package: str  # Debian's source package.
    script: str  # For sh, in a copy of the sources. It can use the functions below.
    suite: str = debian.DEBIAN_13
    inlines: tuple[str, ...] = ()  # Packages of the same suite whose headers add code to it.

    def source(self) -> pathlib.Path:
        return debian.suite(self.suite).source(self.package)

    def component(self) -> Component:
        return debian.suite(self.suite).source_component(self.package)


FUNCTIONS = """
configure_with_cmake() {
  cmake -B out -DCMAKE_BUILD_TYPE=Release -DCMAKE_INSTALL_PREFIX="$prefix" -DCMAKE_INSTALL_LIBDIR=lib \\
    -DBUILD_SHARED_LIBS=OFF -DBUILD_TESTING=OFF -DCMAKE_CXX_STANDARD=17 \\
    -DCMAKE_C_COMPILER_LAUNCHER=ccache -DCMAKE_CXX_COMPILER_LAUNCHER=ccache "$@"
}
with_cmake() { configure_with_cmake "$@"; cmake --build out -j "$jobs"; cmake --install out; }
configure() {
  CFLAGS="-O2 $CFLAGS" CXXFLAGS="-O2 $CXXFLAGS" ./configure --prefix="$prefix" --build="$build" --host="$host" "$@"
}
with_autotools() { configure --disable-shared --enable-static "$@"; make -j "$jobs" install; }
copy_headers() { cp -r "$@" "$prefix/include"; }
"""

# What libfirn, libfirn_s3 and libfirn_client need.
ENGINE = [
    Library("xxhash", "with_cmake -S cmake_unofficial -DXXHASH_BUILD_XXHSUM=OFF"),
    Library("lz4", "with_cmake -S build/cmake -DLZ4_BUILD_CLI=OFF"),
    Library("libzstd", """make -j "$jobs" -C lib install-static install-includes install-pc \\
      PREFIX="$prefix" CFLAGS="-O3 $CFLAGS" ZSTD_LEGACY_SUPPORT=0"""),
    Library("expat", """with_cmake -S expat -DEXPAT_SHARED_LIBS=OFF -DEXPAT_BUILD_TOOLS=OFF \\
      -DEXPAT_BUILD_EXAMPLES=OFF -DEXPAT_BUILD_TESTS=OFF -DEXPAT_BUILD_DOCS=OFF"""),
    Library("nlohmann-json3", "with_cmake -DJSON_BuildTests=OFF"),
    # The machine's openssl.cnf and modules are made for the machine's OpenSSL.
    Library("openssl", """./Configure "linux-$machine" -O2 --prefix="$prefix" --libdir=lib \\
      --openssldir=/etc/ssl no-shared no-dso no-module no-engine no-autoload-config no-apps no-docs \\
      no-tests no-quic no-dtls no-comp no-cmp no-cms no-ts no-legacy
      make -j "$jobs" build_libs; make install_dev"""),
    # Firn looks for the certificate authorities, which each distribution keeps somewhere else.
    Library("curl", """with_cmake -DHTTP_ONLY=ON -DCURL_USE_OPENSSL=ON -DCURL_CA_BUNDLE=none \\
      -DCURL_CA_PATH=none -DCURL_DISABLE_OPENSSL_AUTO_LOAD_CONFIG=ON -DCURL_ZLIB=OFF \\
      -DCURL_BROTLI=OFF -DCURL_ZSTD=OFF -DUSE_NGHTTP2=OFF -DUSE_LIBIDN2=OFF -DCURL_USE_LIBPSL=OFF \\
      -DCURL_USE_LIBSSH2=OFF -DCURL_DISABLE_COOKIES=ON -DCURL_DISABLE_DOH=ON -DBUILD_CURL_EXE=OFF \\
      -DBUILD_EXAMPLES=OFF -DBUILD_LIBCURL_DOCS=OFF -DBUILD_MISC_DOCS=OFF -DENABLE_CURL_MANUAL=OFF"""),
    Library("nghttp2", "with_cmake -DENABLE_LIB_ONLY=ON -DBUILD_STATIC_LIBS=ON -DENABLE_DOC=OFF"),
    Library("protozero", "copy_headers include/protozero"),
]

# What the program needs besides, in the order of their dependencies.
PROGRAM = [
    Library("zlib", """CFLAGS="-O2 $CFLAGS" ./configure --prefix="$prefix" --static
      make -j "$jobs" libz.a; make install"""),
    # Debian's protoc has the same version. CMake looks for it if protobuf has no package file.
    Library("protobuf", """with_cmake -Dprotobuf_BUILD_TESTS=OFF -Dprotobuf_WITH_ZLIB=OFF \\
      -Dprotobuf_BUILD_PROTOC_BINARIES=OFF -DCMAKE_CXX_FLAGS_RELEASE='-O2 -DNDEBUG'
      rm -r "$prefix"/lib/cmake/protobuf"""),
    # It refuses to start on a kernel whose pages are larger than those that it was built for.
    Library("jemalloc", """configure --disable-shared --disable-doc --with-lg-page="$page_bits_max"
      make -j "$jobs" install_lib_static install_include"""),
    Library("libxcrypt", """./autogen.sh; with_autotools --disable-obsolete-api --disable-werror"""),
    Library("libyaml", "./bootstrap; with_autotools"),
    # With Debian's patches, it can only build both kinds of library.
    Library("snappy", """with_cmake -DBUILD_SHARED_LIBS=ON -DSNAPPY_BUILD_TESTS=OFF \\
      -DSNAPPY_BUILD_BENCHMARKS=OFF; rm "$prefix"/lib/libsnappy.so*"""),
    Library("leveldb", """with_cmake -DHAVE_SNAPPY=ON -DLEVELDB_BUILD_TESTS=OFF \\
      -DLEVELDB_BUILD_BENCHMARKS=OFF""", debian.DEBIAN_12),
    Library("simdjson", "with_cmake -DSIMDJSON_DEVELOPER_MODE=OFF"),
    Library("fmtlib", "with_cmake -DFMT_TEST=OFF -DFMT_DOC=OFF"),
    Library("spdlog", "with_cmake -DSPDLOG_FMT_EXTERNAL=ON -DSPDLOG_BUILD_EXAMPLE=OFF", inlines=("fmtlib",)),
    Library("tomlplusplus", "with_cmake"),
    Library("asio", "copy_headers include/asio include/asio.hpp"),
    Library("ncurses", """configure --without-shared --without-debug --without-cxx --without-ada \\
      --without-progs --without-tests --without-manpages --disable-widec --enable-overwrite \\
      --disable-db-install --with-default-terminfo-dir=/usr/share/terminfo \\
      --with-terminfo-dirs=/etc/terminfo:/lib/terminfo:/usr/share/terminfo
      make -j "$jobs" libs; make install.libs"""),
    Library("libmd", "autoreconf --install --force; with_autotools"),
    Library("libbsd", 'autoreconf --install --force; with_autotools; rm "$prefix/lib/libbsd.so"'),
    Library("libedit", """autoreconf --install --force
      CPPFLAGS="$CPPFLAGS -include stddef.h" with_autotools --disable-examples"""),
]


def steps(machine: Machine, libraries: list[Library]) -> list[Step]:
    return [*(Fetch(f"fetching the source of {library.package}", library.source) for library in libraries),
            Fetch(f"fetching the compiler for {machine.name}", machine.provide),
            *(Build(f"building {library.package} for {machine.name}", partial(_provide, machine, library))
              for library in libraries)]


def components(machine: Machine, libraries: list[Library]) -> list[Component]:
    """Includes the compiler's libraries, which every binary has."""
    return [*(library.component() for library in libraries), *machine.runtime()]


def _provide(machine: Machine, library: Library) -> None:
    """Builds it if its source, patches or script have changed. Debian's updates keep a library's ABI."""
    sources = map(debian.suite(library.suite).source_component, (library.package, *library.inlines))
    inputs = (library, [(source.sha256, source.patches) for source in sources], FUNCTIONS,
              _variables(machine), machine.gcc, COMPILE_FLAGS)
    with once(machine.prefix / "stamps" / library.package, inputs) as is_needed:
        if is_needed:
            _build(machine, library)


def _variables(machine: Machine) -> str:
    """Those that decide what a script builds."""
    return (f"machine={machine.name} build={X86_64.triple} host={machine.triple} "
            f"page_bits_max={machine.page_bits_max}")


def _build(machine: Machine, library: Library) -> None:
    folder = emptied(machine.folder / "building" / library.package)
    run("cp", "--archive", f"{library.source()}/.", folder)
    names = f"prefix={shlex.quote(str(machine.prefix))} jobs={JOBS} {_variables(machine)}"
    run("sh", "-ec", f"{names}\n{FUNCTIONS}\n{library.script}", folder=folder,
        environment=machine.environment())
    shutil.rmtree(folder)
