# SPDX-License-Identifier: Apache-2.0
# firn_use_target_root(NAME): finds libraries only in build/roots/NAME, which the lane NAME fills
# (tests/lanes/platforms.sh).
cmake_path(SET FIRN_BUILDS NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../../build)

macro(firn_use_target_root name)
  set(CMAKE_FIND_ROOT_PATH ${FIRN_BUILDS}/roots/${name})
  foreach(kind LIBRARY INCLUDE PACKAGE)
    set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
  endforeach()
  set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
  set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_FIND_ROOT_PATH})
  set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_FIND_ROOT_PATH}/usr/lib/pkgconfig)
endmacro()
