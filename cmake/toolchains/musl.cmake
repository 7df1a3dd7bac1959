# SPDX-License-Identifier: Apache-2.0
# Linux on x86-64 with musl and libc++. The programs are static, so they run on any Linux.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
include(${CMAKE_CURRENT_LIST_DIR}/zig.cmake)
firn_use_zig(x86_64-linux-musl)
firn_use_target_root(musl)
# Threads get musl's usual stack of 128 KiB. Zig's default would hide an overflow.
set(CMAKE_EXE_LINKER_FLAGS_INIT -Wl,-z,stack-size=131072)
