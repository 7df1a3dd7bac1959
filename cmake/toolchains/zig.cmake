# SPDX-License-Identifier: Apache-2.0
# firn_use_zig(TARGET): compiles with the Zig in build/zig, which brings Clang, libc++ and the
# target's C library.
include(${CMAKE_CURRENT_LIST_DIR}/target_root.cmake)

macro(firn_use_zig target)
  set(CMAKE_C_COMPILER ${FIRN_BUILDS}/zig/ziglang/zig cc -target ${target})
  set(CMAKE_CXX_COMPILER ${FIRN_BUILDS}/zig/ziglang/zig c++ -target ${target})
  set(CMAKE_CXX_COMPILER_LAUNCHER "")  # Zig has a cache of its own.
  set(CMAKE_DISABLE_PRECOMPILE_HEADERS ON)
  # Zig turns both on by default.
  set(CMAKE_C_FLAGS_INIT "-g0 -fno-sanitize=undefined")
  set(CMAKE_CXX_FLAGS_INIT "${CMAKE_C_FLAGS_INIT}")
  set(CMAKE_AR llvm-ar-19 CACHE STRING "")
  set(CMAKE_RANLIB llvm-ranlib-19 CACHE STRING "")
endmacro()
