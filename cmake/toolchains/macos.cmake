# SPDX-License-Identifier: Apache-2.0
# macOS on arm64, from a Linux machine, which cannot run the result.
set(CMAKE_SYSTEM_NAME Darwin)
set(CMAKE_SYSTEM_PROCESSOR arm64)
set(CMAKE_SYSTEM_VERSION 23)  # macOS 14.
include(${CMAKE_CURRENT_LIST_DIR}/zig.cmake)
firn_use_zig(aarch64-macos.14.0)
firn_use_target_root(macos)
set(CMAKE_INSTALL_NAME_TOOL llvm-install-name-tool-19 CACHE STRING "")
set(CMAKE_STRIP llvm-strip-19 CACHE STRING "")
set(CMAKE_USER_MAKE_RULES_OVERRIDE_CXX ${CMAKE_CURRENT_LIST_DIR}/macos_modules.cmake)
