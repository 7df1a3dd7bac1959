# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: stands in for the libraries of a Mac, and checks the symbols of what links with them.

readonly MACOS_USR=build/roots/macos/usr

# A text stub tells the linker which symbols a library has. By default, they are those of Debian's library.
write_stub() { # NAME [SYMBOL,...]
  local library symbols
  library=$(gcc "-print-file-name=lib$1.so")
  symbols=${2:-$(nm --dynamic --defined-only --just-symbols --without-symbol-versions "$library" | sed 's/^/_/' | paste -sd,)}
  cat >"$MACOS_USR/lib/lib$1.tbd" <<EOF
--- !tapi-tbd
tbd-version: 4
targets: [ arm64-macos ]
install-name: '/usr/lib/lib$1.dylib'
exports:
  - targets: [ arm64-macos ]
    symbols: [ $symbols ]
...
EOF
  [ $# -gt 1 ] || touch --reference="$library" "$MACOS_USR/lib/lib$1.tbd"
}

provide_macos_libraries() { # for the client and libfirn_s3
  local package
  mkdir -p "$MACOS_USR/share/cmake"
  cp -rp /usr/include/{expat.h,expat_external.h,nghttp2,nlohmann,openssl,protozero} "$MACOS_USR/include"
  cp -rp "/usr/include/$(gcc -print-multiarch)"/{curl,openssl} "$MACOS_USR/include"
  cp -rp /usr/share/cmake/nlohmann_json "$MACOS_USR/share/cmake"
  write_stub iconv _iconv,_iconv_open,_iconv_close
  for package in expat libcurl libnghttp2 libssl libcrypto; do
    write_stub "${package#lib}"
    printf 'Name: %s\nDescription:\nVersion: %s\nLibs: -L/usr/lib -l%s\nCflags: -I/usr/include\n' \
      "$package" "$(pkg-config --modversion "$package")" "${package#lib}" >"$MACOS_USR/lib/pkgconfig/$package.pc"
  done
}

provide_macos_python() {
  cp -rpL "$(python3 -c 'import sysconfig; print(sysconfig.get_path("include"))')" "$MACOS_USR/include"
  cp -rp "$(python3 -m pybind11 --cmakedir)"/../../../{include,share} "$MACOS_USR"
}

# For cmake/toolchains/macos_modules.cmake. Zig builds libc++ into its cache when it first links C++.
provide_macos_runtime() {
  local probe
  probe=$(mktemp -d)
  echo "// $probe" >"$probe/empty.cc" # A new text, because Zig does not print a link that it has cached.
  build/zig/ziglang/zig c++ -target aarch64-macos.14.0 -g0 -fno-sanitize=undefined -v -shared \
    "$probe/empty.cc" -o "$probe/empty.dylib" 2>&1 |
    grep -oE 'build/zig-cache/\S+/libc\+\+(abi)?\.a' | sort -u | xargs cp -p -t "$MACOS_USR/lib"
  cp -p build/zig/ziglang/lib/libc/darwin/libSystem.tbd "$MACOS_USR/lib"
  rm -r "$probe"
}

check_macos_syncs() { # FILE...
  local imports
  imports=$(llvm-nm-19 --undefined-only "$@")
  ! grep -Ex '_f(data)?sync' <<<"$imports" || fail "only F_FULLFSYNC is durable on macOS"
}

# The linker leaves every symbol that it cannot find to the interpreter, so it reports no missing one.
check_macos_module() { # FILE PREFIXES EXPORT...: PREFIXES matches the interpreter's symbols
  local unresolved exports
  unresolved=$(llvm-nm-19 -m --undefined-only "$1" | grep -v '(from lib')
  ! grep -Ev " external _($2)" <<<"$unresolved" || fail "$1 needs the symbols above, which no library has"
  exports=$(llvm-nm-19 --extern-only --defined-only --just-symbol-name "$1")
  diff <(printf '_%s\n' "${@:3}") - <<<"$exports" || fail "$1 must export only ${*:3}"
  check_macos_syncs "$1"
}
