# SPDX-License-Identifier: Apache-2.0
# Part of macos.cmake. Zig's linker can neither make a bundle nor limit its exports, so LLD links the
# modules for Python and Node.js. It takes the same options as Apple's linker.
string(REPLACE <CMAKE_CXX_COMPILER>
  "clang++-19 -target arm64-apple-macos14 -fuse-ld=lld -isysroot ${FIRN_BUILDS}/roots/macos -lc++abi"
  CMAKE_CXX_CREATE_SHARED_MODULE "${CMAKE_CXX_CREATE_SHARED_MODULE}")
