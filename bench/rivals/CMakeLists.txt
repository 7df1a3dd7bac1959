# SPDX-License-Identifier: Apache-2.0
# The compiled programs of measure.py. firn_bench_rivals builds all that it needs from this build.
add_custom_target(firn_bench_rivals)
add_dependencies(firn_bench_rivals firn_cli firn_proto_python)

add_library(firn_bench_rival_parts STATIC transfers.cc ../documents.cc)
target_include_directories(firn_bench_rival_parts PUBLIC .. ${PROJECT_SOURCE_DIR}/src
  ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(firn_bench_rival_parts PUBLIC firn_build_flags Threads::Threads)

function(firn_rival_program target library)  # The sources follow.
  add_executable(${target} ${ARGN})
  string(REPLACE _ - name ${target})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
  target_link_libraries(${target} PRIVATE firn_bench_rival_parts ${library})
  add_dependencies(firn_bench_rivals ${target})
endfunction()

add_library(firn_bench_socket STATIC wire/socket.cc)
target_link_libraries(firn_bench_socket PUBLIC firn_bench_rival_parts PkgConfig::ssl)
# The sockets need src/env, which the other programs get with libfirn.
firn_rival_program(firn_bench_floor "firn_bench_socket;firn_env" wire/floor.cc)

add_library(firn_bench_connections STATIC
  connection.cc wire/postgres_connection.cc wire/resp_connection.cc)
target_link_libraries(firn_bench_connections PUBLIC firn_bench_socket firn::client)
firn_rival_program(firn_bench_async firn_bench_connections async_calls.cc)
firn_rival_program(firn_bench_threads firn_bench_connections blocking_calls.cc)
firn_rival_program(firn_bench_mirror firn::client mirror_calls.cc)
firn_rival_program(firn_bench_transfers firn::client firn_transfers.cc)
pkg_check_modules(libpq QUIET IMPORTED_TARGET libpq>=14)
if(libpq_FOUND)
  firn_rival_program(firn_bench_transfers_postgres PkgConfig::libpq postgres_transfers.cc)
else()
  message(STATUS "bench/rivals is built without PostgreSQL: install libpq-dev")
endif()

# A build without tests has no Python module otherwise.
firn_find_pybind11()
if(NOT TARGET firn_python AND pybind11_DIR)
  add_subdirectory(${PROJECT_SOURCE_DIR}/clients/python/extension python EXCLUDE_FROM_ALL)
endif()
if(TARGET firn_python)
  add_dependencies(firn_bench_rivals firn_python)
endif()

if(FIRN_TESTS AND NOT FIRN_SANITIZE)  # Python would have to preload the sanitizer.
  set(tests ${PROJECT_SOURCE_DIR}/tests/smoke/bench_rivals_test.py)
  firn_python_test(smoke.bench.rivals bench PYTEST ${tests} -k "not installed")
  firn_python_test(smoke.bench.rivals.installed outside PYTEST ${tests} -k installed)
endif()
