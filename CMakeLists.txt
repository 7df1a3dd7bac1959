# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 4.4)
project(firn VERSION 0.6.0 LANGUAGES CXX DESCRIPTION "An ordered key-value store")

# On macOS, and inside another project by FetchContent or add_subdirectory, Firn is the library alone.
set(FIRN_BUILDS_ALL OFF)
if(PROJECT_IS_TOP_LEVEL AND NOT APPLE)
  set(FIRN_BUILDS_ALL ON)
endif()
option(FIRN_SERVER "Build the node, the command line and the server, not just the library"
  ${FIRN_BUILDS_ALL})
option(FIRN_TESTS "Build the tests" ${FIRN_BUILDS_ALL})
option(FIRN_INSTALL "Make install rules" ${PROJECT_IS_TOP_LEVEL})
option(FIRN_NODE "Build the module for Node (clients/node)" OFF)
option(FIRN_BENCH "Build the benchmarks, which link the engines they compare with" OFF)
option(FIRN_FUZZ "Build the fuzz targets (clang only)" OFF)
option(FIRN_PORTABLE "Do without the system calls that only Linux has, as on macOS" OFF)
option(FIRN_OPTIMIZE_HOT_PARTS "Optimise the engine in an otherwise unoptimised build" OFF)
option(FIRN_OPTIMIZE_BY_PART "Optimise each part of the program as much as requests gain from it" OFF)
set(FIRN_SANITIZE "" CACHE STRING "Sanitizers, as -fsanitize= takes them")

# Debian's packages must run with Debian's libstdc++, and its cross compiler is no newer either.
if(NOT DEFINED FIRN_GCC_MIN)
  set(FIRN_GCC_MIN 16)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS FIRN_GCC_MIN)
  message(FATAL_ERROR "Firn needs GCC ${FIRN_GCC_MIN} or later, but ${CMAKE_CXX_COMPILER} is "
    "${CMAKE_CXX_COMPILER_VERSION}: name another compiler in CXX, and use a new build folder")
endif()
# The public headers stay valid C++20, for the programs that were written against earlier releases.
if(NOT CMAKE_CXX_STANDARD OR CMAKE_CXX_STANDARD LESS 23)
  set(CMAKE_CXX_STANDARD 23)
endif()
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Firn has none, and a scan would undo the unity build.
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
# Headers take most of the time, so the sources of a target are compiled as one unit. Every way to
# install Firn then compiles the same units as its tests.
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
endif()
if(NOT DEFINED CMAKE_UNITY_BUILD_BATCH_SIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
endif()
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  find_program(CCACHE ccache)
  if(CCACHE AND NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
    set(CMAKE_CXX_COMPILER_LAUNCHER "${CCACHE}")
  endif()
else()
  set(CMAKE_COMPILE_WARNING_AS_ERROR OFF)  # Of the other project's own code.
  if(NOT FIRN_INSTALL)
    set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL ON)  # Only what is linked is built.
  endif()
endif()

include(cmake/LinkTime.cmake)
include(cmake/Levels.cmake)
include(cmake/Targets.cmake)
include(cmake/Python.cmake)

if(FIRN_TESTS)
  include(cmake/Tests.cmake)
  add_subdirectory(tests)
endif()
add_subdirectory(src)
include(cmake/Library.cmake)
include(cmake/S3.cmake)
include(cmake/Client.cmake)
if(PROJECT_IS_TOP_LEVEL AND NOT APPLE)
  add_subdirectory(src/bindings/leveldb)
endif()
if(SKBUILD)
  add_subdirectory(clients/python/extension)
endif()
if(FIRN_NODE)
  add_subdirectory(clients/node/binding)
endif()
if(FIRN_TESTS)
  add_subdirectory(clients/rust)
endif()
if(FIRN_SERVER)
  add_subdirectory(proto)
  foreach(part json limits net/tls net rpc rpc/http raft etcd
      replica/types replica/log replica/state replica/archive replica/node replica/snapshot
      replica/backup replica/restore replica peer client
      cluster/member cluster/takeover cluster/membership cluster
      server/config server/member server/access server/usage server/status/page server/status
      server/relay
      server/service server/firn server/etcd server
      cli/common cli/archive cli/etcd cli/import cli/node cli/store cli/transfer cli/undo
      cli/commands cli)
    add_subdirectory(src/${part})
  endforeach()
  add_subdirectory(clients/python)
  if(TARGET firn_proto)  # It makes its calls with gRPC's library.
    add_subdirectory(bench/rivals/beside_etcd)
  endif()
endif()
if(FIRN_TESTS AND FIRN_SERVER)
  add_subdirectory(tests/scenarios)  # It comes after the packages that it tests.
endif()
if(FIRN_BENCH)
  add_subdirectory(bench)
endif()
if(FIRN_FUZZ OR (FIRN_TESTS AND FIRN_SERVER))
  add_subdirectory(fuzz)
endif()
if(FIRN_TESTS)
  # What the quick tests run besides the programs that firn_test and firn_python_test know.
  foreach(target firn firn_shared firn_s3_static firn_s3_shared firn_client_static firn_client_shared
      firn_leveldb firn_cli firn_python firn_proto_python firn_node_module c_test leveldb_misuse_test)
    if(TARGET ${target})
      add_dependencies(quick_tests ${target})
    endif()
  endforeach()
endif()
if(FIRN_INSTALL)
  include(cmake/Install.cmake)
  if(FIRN_SERVER AND PROJECT_IS_TOP_LEVEL)
    include(cmake/Packages.cmake)
  endif()
endif()
