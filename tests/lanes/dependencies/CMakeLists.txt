# SPDX-License-Identifier: Apache-2.0
# What libfirn and its tests link, for targets for which Debian has no packages. SOURCES holds
# Debian's source packages, unpacked.
cmake_minimum_required(VERSION 4.4)
project(firn_dependencies C CXX)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_C_VISIBILITY_PRESET hidden)

# dependency(NAME HEADERS PATTERN… SOURCES PATTERN…): a static library that pkg-config finds.
function(dependency name)
  cmake_parse_arguments(ITS "" "" "HEADERS;SOURCES" ${ARGN})
  file(GLOB sources ${ITS_SOURCES})
  file(GLOB headers ${ITS_HEADERS})
  add_library(${name} STATIC ${sources})
  file(CONFIGURE OUTPUT lib${name}.pc CONTENT
    "Name: ${name}\nDescription:\nVersion: 0\nLibs: -L/usr/lib -l${name}\nCflags: -I/usr/include\n")
  install(TARGETS ${name} DESTINATION lib)
  install(FILES ${headers} DESTINATION include)
  install(FILES ${PROJECT_BINARY_DIR}/lib${name}.pc DESTINATION lib/pkgconfig)
endfunction()

set(zstd ${SOURCES}/libzstd/lib)
dependency(lz4 HEADERS ${SOURCES}/lz4/lib/lz4*.h SOURCES ${SOURCES}/lz4/lib/lz4*.c)
dependency(xxhash HEADERS ${SOURCES}/xxhash/xxhash.h SOURCES ${SOURCES}/xxhash/xxhash.c)
dependency(zstd HEADERS ${zstd}/*.h
  SOURCES ${zstd}/common/*.c ${zstd}/compress/*.c ${zstd}/decompress/*.c ${zstd}/dictBuilder/*.c)
target_compile_definitions(zstd PRIVATE ZSTD_DISABLE_ASM ZSTD_NO_TRACE ZSTD_NO_INLINE)

if(NOT APPLE)
  set(BUILD_GMOCK OFF CACHE BOOL "")
  add_subdirectory(/usr/src/googletest googletest)
endif()
