# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: gets the compilers and libraries of other platforms (cmake/toolchains).

source tests/lanes/macos.sh

readonly ZIG_VERSION=0.15.2

export ZIG_GLOBAL_CACHE_DIR=$PWD/build/zig-cache ZIG_LOCAL_CACHE_DIR=$PWD/build/zig-cache

provide_zig() {
  [ "$(build/zig/ziglang/zig version 2>/dev/null)" != "$ZIG_VERSION" ] || return 0
  say "downloading Zig $ZIG_VERSION"
  rm -rf build/zig
  python3 -m venv build/zig/venv
  build/zig/venv/bin/pip install --quiet --target build/zig "ziglang==$ZIG_VERSION"
}

provide_arm64() {
  local root=build/roots/arm64 downloads=$PWD/build/roots/arm64-packages package
  cmd_setup g++-aarch64-linux-gnu qemu-user
  [ ! -d "$root" ] || return 0
  say "unpacking Debian's libraries for arm64"
  download_from_debian "$downloads" 'deb [arch=arm64]' download \
    {liblz4-dev,libzstd-dev,libxxhash-dev,libssl-dev,libgtest-dev}:arm64
  for package in "$downloads"/*.deb; do dpkg -x "$package" "$downloads/root"; done
  # Only the static libraries are there. The other targets have no folders named after them.
  rm "$downloads"/root/usr/lib/aarch64-linux-gnu/*.so
  ln -s aarch64-linux-gnu/pkgconfig "$downloads/root/usr/lib"
  cp -r "$downloads"/root/usr/include/{aarch64-linux-gnu/openssl,}
  mv "$downloads/root" "$root"
  rm -r "$downloads"
}

provide_dependency_sources() {
  local sources=$PWD/build/roots/sources package release
  [ ! -d "$sources" ] || return 0
  say "downloading the sources of the library's dependencies"
  release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release) # Not all mirrors keep the sources of updates.
  download_from_debian "$sources.new" deb-src source --download-only {lz4,libzstd,xxhash}/"$release"
  for package in lz4 libzstd xxhash; do
    dpkg-source --extract "$sources.new/$package"_*.dsc "$sources.new/$package" >/dev/null
  done
  mv "$sources.new" "$sources"
}

provide_zig_target() { # musl|macos
  local root=$PWD/build/roots/$1
  cmd_setup
  provide_zig
  [ ! -d "$root" ] || return 0
  provide_dependency_sources
  say "building the library's dependencies for $1"
  cmake -S tests/lanes/dependencies -B "$root.build" -G Ninja --toolchain "$PWD/cmake/toolchains/$1.cmake" \
    -DCMAKE_BUILD_TYPE=Release -DCMAKE_{C,CXX}_FLAGS_RELEASE='-O1 -DNDEBUG' \
    -DCMAKE_INSTALL_PREFIX=/usr -DSOURCES="$PWD/build/roots/sources" >/dev/null
  cmake --build "$root.build" -j "$(jobs_count)"
  DESTDIR=$root.build/root cmake --install "$root.build" >/dev/null
  mv "$root.build/root" "$root"
  rm -r "$root.build"
}
