# SPDX-License-Identifier: Apache-2.0
# Compiler settings and helper functions for all targets.

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(lz4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(zstd REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash)

add_library(firn_build_flags INTERFACE)
# Messages name sources from the repository's root, so the objects are the same in every clone.
target_compile_options(firn_build_flags INTERFACE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
if(PROJECT_IS_TOP_LEVEL)  # Warnings are errors only for developers: other compilers may warn more.
  target_compile_options(firn_build_flags INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wimplicit-fallthrough
    $<$<CXX_COMPILER_ID:Clang>:-Wthread-safety>)
endif()
if(FIRN_SANITIZE)
  # The vptr check needs a free descriptor and RTTI, which some tests and programs lack.
  target_compile_options(firn_build_flags INTERFACE
    -fsanitize=${FIRN_SANITIZE} -fno-sanitize=vptr -fno-sanitize-recover=all
    -fno-omit-frame-pointer)
  target_link_options(firn_build_flags INTERFACE -fsanitize=${FIRN_SANITIZE})
endif()
if(FIRN_FUZZ)  # The fuzzer sees the coverage of all parts.
  target_compile_options(firn_build_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()

# firn_instrument_foreign(TARGET…): for generated and other projects' code, which lacks the flags
# above. Whole-program sanitizers and the fuzzer must see it too. UBSan need not.
function(firn_instrument_foreign)
  foreach(target IN LISTS ARGN)
    if(FIRN_SANITIZE)
      target_compile_options(${target} PRIVATE -fsanitize=${FIRN_SANITIZE} -fno-sanitize=undefined)
    endif()
    if(FIRN_FUZZ)
      target_compile_options(${target} PRIVATE -fsanitize=fuzzer-no-link)
    endif()
  endforeach()
endfunction()

# Third-party headers dominate the compile time of small files, so they are precompiled per kind of
# target. Release builds skip this for parts, so that a compiler cache can share their objects.
set(FIRN_HEADERS_part <algorithm> <array> <atomic> <chrono> <condition_variable> <cstdint> <deque>
  <filesystem> <functional> <map> <memory> <mutex> <optional> <set> <span> <string> <string_view>
  <thread> <unordered_map> <unordered_set> <utility> <variant> <vector>)
set(FIRN_HEADERS_test ${FIRN_HEADERS_part} <gtest/gtest.h>)
set(FIRN_HEADERS_rpc ${FIRN_HEADERS_part}
  <firn/v1/cluster.pb.h> <firn/v1/kv.pb.h> <firn/v1/storage.pb.h>)

if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  # Older GCC falsely reports overlap when concatenating a literal and a string (bug 105651) and, at
  # full optimisation, uninitialised values in empty optionals.
  target_compile_options(firn_build_flags INTERFACE
    -Wno-restrict $<$<CONFIG:Release>:-Wno-maybe-uninitialized>)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # In a unity build, GCC treats the included sources as headers.
  target_compile_options(firn_build_flags INTERFACE -Wno-subobject-linkage)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND FIRN_OPTIMIZE_BY_PART)
  # Most units then need no garbage collection, which takes a tenth of GCC's time. In KiB.
  add_compile_options(--param=ggc-min-heapsize=786432)
endif()

add_library(firn_precompiled_flags INTERFACE)
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  # With precompiled headers, GCC loses track of system headers and warns about std::string.
  target_compile_options(firn_precompiled_flags INTERFACE
    -Wno-array-bounds -Wno-stringop-overflow -Wno-stringop-overread)
endif()

# firn_precompile(TARGET KIND [LEVEL]): gives TARGET the precompiled headers for KIND: part, test or
# rpc. GCC 12 crashes on headers that were precompiled at another level.
function(firn_precompile target kind)
  set(owner firn_precompiled_${kind}${ARGN})
  if(NOT TARGET ${owner})
    set(source ${PROJECT_SOURCE_DIR})
    cmake_path(APPEND source cmake precompiled.cc)
    if(kind STREQUAL test)  # Executables are compiled with different flags than libraries.
      add_executable(${owner} EXCLUDE_FROM_ALL ${source})
      target_link_libraries(${owner} PRIVATE GTest::gtest)
      firn_cold_code(${owner})
    else()
      add_library(${owner} OBJECT EXCLUDE_FROM_ALL ${source})
    endif()
    if(kind STREQUAL rpc)
      target_link_libraries(${owner} PRIVATE firn_messages)
    endif()
    target_compile_options(${owner} PRIVATE ${ARGN})
    target_link_libraries(${owner} PRIVATE firn_build_flags)
    target_precompile_headers(${owner} PRIVATE ${FIRN_HEADERS_${kind}})
  endif()
  target_precompile_headers(${target} REUSE_FROM ${owner})
  target_link_libraries(${target} PRIVATE firn_precompiled_flags)
endfunction()

# firn_part(NAME SOURCES… [USES PARTS…] [LINKS LIBRARIES…] [PRECOMPILED rpc]): builds one folder
# under src as a library. USES lists the parts it depends on. All folders share one include root, so
# tests/tidy enforces the layering. Each header gets a compile command, so that the linters also see
# those that no source includes.
function(firn_part name)
  cmake_parse_arguments(PART "" "PRECOMPILED" "SOURCES;USES;LINKS" ${ARGN})
  add_library(firn_${name} STATIC ${PART_SOURCES})
  target_include_directories(firn_${name} PUBLIC
    ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include)
  target_link_libraries(firn_${name} PRIVATE firn_build_flags PUBLIC ${PART_LINKS})
  firn_level_of(${name} level)
  target_compile_options(firn_${name} PRIVATE ${level})
  if(level MATCHES "[12]")
    firn_link_first(${name} ${level})
  endif()
  if(PART_PRECOMPILED)
    firn_precompile(firn_${name} ${PART_PRECOMPILED} ${level})
  elseif(FIRN_TESTS OR FIRN_FUZZ OR level)
    firn_precompile(firn_${name} part ${level})
  endif()
  foreach(used IN LISTS PART_USES)
    target_link_libraries(firn_${name} PUBLIC firn_${used})
  endforeach()
  list(TRANSFORM PART_SOURCES REPLACE "[^/]+$" "*.h" OUTPUT_VARIABLE patterns)
  list(REMOVE_DUPLICATES patterns)
  list(FILTER patterns EXCLUDE REGEX "^/")  # Those of other projects.
  file(GLOB headers CONFIGURE_DEPENDS ${patterns})
  list(FILTER headers EXCLUDE REGEX "_testing\\.h$")  # Tests compile these.
  target_sources(firn_${name} PUBLIC FILE_SET HEADERS
    BASE_DIRS ${PROJECT_SOURCE_DIR}/src FILES ${headers})
  set_target_properties(firn_${name} PROPERTIES VERIFY_INTERFACE_HEADER_SETS ON)
endfunction()

# firn_literal(FILE TARGET): generates FILE.inc for TARGET, with FILE's text as a C++ literal.
function(firn_literal file target)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${file}.inc CONTENT "R\"page(${text})page\"")
  # As a property of one source, this would take that source out of the unity build.
  target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
endfunction()
