# SPDX-License-Identifier: Apache-2.0
# Test programs. Each CTest test has one label, which selects its lanes (docs/internals/testing.md):
#
#   quick              ./dev test, and the lane asan
#   full               all seeds of the sampled cases, long tests, and those that need the linters
#   bench              the benchmarks run and report
#   go                 comparisons with libraries of Go
#   install            the manual's ways to install
#   processes          what a release must survive on real processes
#   slow               the lanes gcc and sanitizers
#   extended           the lane gcc: too slow or meaningless under a sanitizer
#   concurrent_engine  the lane tsan
#   concurrent         the lane threads: the rest under ThreadSanitizer
#   timed              runs for FIRN_SOAK_MINUTES
#   endurance          one cluster under load and faults, for FIRN_SOAK_MINUTES
#   outside            other projects' suites, upgrades from older releases
#   packages           further checks of the libraries and packages
#   systems            other systems and newer libraries
#
# In a build with a sanitizer, the tests that the release check runs have the label `checked` too.
#
# Register a test even if it needs a program that may be missing. It then skips with a reason, which
# ./dev lists (tests/skips).
enable_testing()
find_package(GTest REQUIRED)
include(GoogleTest)
find_program(FIRN_PYTHON python3 REQUIRED)
cmake_path(GET FIRN_PYTHON PARENT_PATH FIRN_PYTHON_FOLDER)
string(JOIN : FIRN_PYTHON_PATH ${PROJECT_SOURCE_DIR}/clients/python
  ${PROJECT_BINARY_DIR}/proto/python ${PROJECT_SOURCE_DIR}/tests/harness)
set(FIRN_NODE_PACKAGE ${PROJECT_BINARY_DIR}/clients/node/package)

add_custom_target(quick_tests)  # All that ./dev test runs.
add_custom_target(concurrent_tests)
add_custom_target(concurrent_engine_tests)
set(FIRN_ENGINE_FOLDERS "^(src/(base|env|format|wal|memtable|sstable|db|archive)|tests/(engine|readers))")
# The release check builds only the test programs of these folders with sanitizers, and no server.
add_custom_target(checked_tests)
set(FIRN_CHECKED_FOLDERS_thread "^src/(client|db)(/|$)")
set(FIRN_CHECKED_FOLDERS_address
  "${FIRN_CHECKED_FOLDERS_thread}|^(src/(base|env|format|wal|memtable|sstable)|tests/(engine|readers|simulation))$")
# ThreadSanitizer runs every case of the client's test programs.
set(FIRN_CLIENT_TESTS "^(client|async|remote)_")
# These Python tests also run against a server that is built with ThreadSanitizer.
set(FIRN_CONCURRENT_PROCESS_TESTS
  "^(interop.grpcio|etcd.(gateway|endings|twin)|access.session|usage.commands|database.(calls|changes)|cluster.specification.5)$")
set(FIRN_TSAN_ENVIRONMENT
  TSAN_OPTIONS=halt_on_error=1:suppressions=${PROJECT_SOURCE_DIR}/tests/tsan_suppressions.txt)

# The environment in which an uninstrumented program can load a library of this build.
set(FIRN_HOST_ENVIRONMENT "")
if(FIRN_SANITIZE MATCHES address)
  execute_process(OUTPUT_VARIABLE FIRN_SANITIZER_RUNTIME OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND
    ${CMAKE_CXX_COMPILER} -print-file-name=libclang_rt.asan-${CMAKE_SYSTEM_PROCESSOR}.so)
  set(FIRN_HOST_ENVIRONMENT LD_PRELOAD=${FIRN_SANITIZER_RUNTIME} ASAN_OPTIONS=detect_leaks=0)
endif()

# LLVM's linker takes a fraction of the time of GNU's, and there are dozens of test programs.
find_path(FIRN_LLD_FOLDER ld.lld PATHS /usr/lib/llvm-19/bin NO_DEFAULT_PATH)

# firn_skipped_test(NAME REASON): stands for a test program that cannot be built for the target.
function(firn_skipped_test name reason)
  add_test(NAME ${name} COMMAND ${CMAKE_COMMAND} -E echo "# SKIP ${reason}")
  set_tests_properties(${name} PROPERTIES LABELS quick)
endfunction()
pkg_check_modules(test_crypto QUIET libcrypto)

# firn_test_sources(NAME SOURCE…): adds a folder's tests to the program NAME, which a later folder
# declares. The engine's headers cost each program about as much as five test files.
function(firn_test_sources name)
  if(TARGET ${name})
    message(FATAL_ERROR "${name} is already declared: add this folder before its folder")
  endif()
  list(TRANSFORM ARGN PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE sources)
  set_property(GLOBAL APPEND PROPERTY FIRN_SOURCES_OF_${name} ${sources})
  add_dependencies(quick_tests ${name})  # Fails if no folder declares it.
endfunction()

# firn_add_shards(TEST PROGRAM FILTER LABEL COUNT [VARIABLE=VALUE…]): the tests TEST.1 to TEST.COUNT.
function(firn_add_shards test program filter label count)
  foreach(shard RANGE 1 ${count})
    math(EXPR index "${shard} - 1")
    add_test(NAME ${test}.${shard} COMMAND ${program} "--gtest_filter=${filter}")
    # CTest starts with the most costly tests, so that no long one runs alone at the end.
    set_tests_properties(${test}.${shard} PROPERTIES LABELS ${label} COST ${count})
    set_property(TEST ${test}.${shard} PROPERTY ENVIRONMENT
      GTEST_TOTAL_SHARDS=${count} GTEST_SHARD_INDEX=${index} ${ARGN})
  endforeach()
endfunction()

# firn_check_with(SANITIZER PROGRAM): adds the tests that PROGRAM has so far to the release check, if
# this build and the current folder are for that sanitizer.
function(firn_check_with sanitizer program)
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  if(FIRN_SANITIZE MATCHES ${sanitizer} AND folder MATCHES "${FIRN_CHECKED_FOLDERS_${sanitizer}}")
    get_directory_property(tests TESTS)
    list(FILTER tests INCLUDE REGEX "^${program}([.]|$)")
    set_property(TEST ${tests} APPEND PROPERTY LABELS checked)
    add_dependencies(checked_tests ${program})
  endif()
endfunction()

# firn_test(NAME SOURCES … LINKS … [SHARDS N] [LABEL LABEL]
#           [SAMPLED | FULL | SLOW | EXTENDED | TIMED | CONCURRENT PATTERN…]…):
# the GoogleTest program of a folder. Its cases have LABEL, by default quick, and run in N processes.
# Those that match SAMPLED run twice: as a sample (IsSample), and with the label full. Those that
# match FULL, SLOW, EXTENDED or TIMED get only that label, and a process each. The sources are
# compiled as one unit, so each has a namespace of its own.
function(firn_test name)
  cmake_parse_arguments(TEST "" "SHARDS;LABEL"
    "SOURCES;LINKS;SAMPLED;FULL;SLOW;EXTENDED;CONCURRENT;TIMED" ${ARGN})
  if(firn_encryption IN_LIST TEST_LINKS AND NOT test_crypto_FOUND)
    firn_skipped_test(${name} "the target has no OpenSSL")
    return()
  endif()
  get_property(added GLOBAL PROPERTY FIRN_SOURCES_OF_${name})
  add_executable(${name} ${TEST_SOURCES} ${added})
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    target_compile_definitions(${name} PRIVATE FIRN_EMULATED)
  endif()
  target_link_libraries(${name} PRIVATE
    firn_build_flags ${TEST_LINKS} firn_env_testing firn_golden GTest::gtest_main)
  firn_precompile(${name} test)
  firn_cold_code(${name})
  set_target_properties(${name} PROPERTIES FIRN_UNOPTIMIZED ON)
  if(FIRN_OPTIMIZE_BY_PART AND FIRN_LLD_FOLDER AND NOT CMAKE_CROSSCOMPILING)
    target_link_options(${name} PRIVATE -B${FIRN_LLD_FOLDER} -fuse-ld=lld)
  endif()
  string(JOIN ":" not_quick ${TEST_EXTENDED} ${TEST_TIMED})

  if(FIRN_SANITIZE STREQUAL thread)
    if(name MATCHES "${FIRN_CLIENT_TESTS}")
      set(TEST_CONCURRENT *)
    endif()
    if(TEST_CONCURRENT)
      string(JOIN ":" filter ${TEST_CONCURRENT})
      file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
      set(label concurrent)
      if(folder MATCHES "${FIRN_ENGINE_FOLDERS}")
        set(label concurrent_engine)
      endif()
      add_dependencies(${label}_tests ${name})
      add_test(NAME ${name} COMMAND ${name} "--gtest_filter=${filter}-${not_quick}")
      set_tests_properties(${name} PROPERTIES LABELS ${label}
        ENVIRONMENT ${FIRN_TSAN_ENVIRONMENT})
      firn_check_with(thread ${name})
    endif()
    return()
  endif()

  string(JOIN ":" not_quick ${not_quick} ${TEST_FULL} ${TEST_SLOW})
  if(NOT TEST_SHARDS)
    set(TEST_SHARDS 1)
  endif()
  if(NOT TEST_LABEL)
    set(TEST_LABEL quick)
    add_dependencies(quick_tests ${name})
  endif()
  string(JOIN ":" others ${not_quick} ${TEST_SAMPLED})
  firn_add_shards(${name} ${name} "-${others}" ${TEST_LABEL} ${TEST_SHARDS})
  if(TEST_SAMPLED)
    string(JOIN ":" filter ${TEST_SAMPLED})
    firn_add_shards(${name}.sample ${name} "${filter}-${not_quick}" ${TEST_LABEL} ${TEST_SHARDS}
      FIRN_SAMPLE=1)
    if(NOT FIRN_SANITIZE)  # There every run is a sample.
      firn_add_shards(${name}.full ${name} "${filter}-${not_quick}" full ${TEST_SHARDS})
    endif()
  endif()
  if(TEST_LABEL STREQUAL quick)
    firn_check_with(address ${name})
  endif()
  foreach(lane FULL SLOW EXTENDED TIMED)
    if(TEST_${lane})
      string(JOIN ":" filter ${TEST_${lane}})
      string(TOLOWER ${lane} label)
      gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60
        TEST_PREFIX "${name}." TEST_FILTER "${filter}" PROPERTIES LABELS ${label})
    endif()
  endforeach()
endfunction()

# firn_python_test(NAME LABEL (PYTEST | SCRIPT) ARGUMENT… [ENVIRONMENT …]): a Python test with
# access to the program, the client package, the generated messages and tests/harness.
function(firn_python_test name label)
  cmake_parse_arguments(TEST "" "" "PYTEST;SCRIPT;ENVIRONMENT" ${ARGN})
  if(TEST_PYTEST)
    set(TEST_SCRIPT -m pytest -q -rs -p no:cacheprovider -p thread_failures
      -o asyncio_default_fixture_loop_scope=function ${TEST_PYTEST})
  endif()
  if(FIRN_SANITIZE STREQUAL thread AND name MATCHES "${FIRN_CONCURRENT_PROCESS_TESTS}")
    set(label concurrent)
    list(APPEND TEST_ENVIRONMENT ${FIRN_TSAN_ENVIRONMENT})
    add_dependencies(concurrent_tests firn_cli firn_proto_python history_check access_rules_json)
  endif()
  string(REGEX MATCHALL "TARGET_FILE:[a-z0-9_]+" programs "${ARGN}")
  if(programs AND label STREQUAL quick)
    list(TRANSFORM programs REPLACE TARGET_FILE: "")
    add_dependencies(quick_tests ${programs})
  endif()
  add_test(NAME ${name} COMMAND ${FIRN_PYTHON} ${TEST_SCRIPT}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  # Tests fork nodes while grpcio is running. Its fork handlers can hang, and with epoll it crashes
  # on events of a closed socket that the child still holds.
  set_property(TEST ${name} PROPERTY ENVIRONMENT GRPC_ENABLE_FORK_SUPPORT=0 GRPC_POLL_STRATEGY=poll
    PYTHONDONTWRITEBYTECODE=1 FIRN_PROGRAM=${PROJECT_BINARY_DIR}/bin/firn
    PYTHONPATH=${FIRN_PYTHON_PATH}
    ${TEST_ENVIRONMENT})
  set_tests_properties(${name} PROPERTIES LABELS ${label} COST 2
    ENVIRONMENT_MODIFICATION PATH=path_list_prepend:${FIRN_PYTHON_FOLDER})
endfunction()
