# SPDX-License-Identifier: Apache-2.0
# The compiled clients of measure.py. firn_bench_rivals builds all that it needs from this build.
add_custom_target(firn_bench_rivals)
add_dependencies(firn_bench_rivals firn_cli firn_proto_python)

add_library(firn_bench_transfer_loop STATIC transfers.cc)
target_include_directories(firn_bench_transfer_loop PUBLIC .. ${PROJECT_SOURCE_DIR}/src
  ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(firn_bench_transfer_loop PUBLIC firn_build_flags Threads::Threads)

function(firn_transfer_client target source library)
  add_executable(${target} ${source})
  string(REPLACE _ - name ${target})
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
  target_link_libraries(${target} PRIVATE firn_bench_transfer_loop ${library})
  add_dependencies(firn_bench_rivals ${target})
endfunction()

if(TARGET firn::client)
  firn_transfer_client(firn_bench_transfers firn_transfers.cc firn::client)
endif()
pkg_check_modules(libpq QUIET IMPORTED_TARGET libpq>=14)
if(libpq_FOUND)
  firn_transfer_client(firn_bench_transfers_postgres postgres_transfers.cc PkgConfig::libpq)
else()
  message(STATUS "bench/rivals is built without PostgreSQL: install libpq-dev")
endif()

# A build without tests has no Python module otherwise.
find_path(PYBIND11_HEADERS pybind11/pybind11.h)
find_program(FIRN_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(NOT TARGET firn_python AND PYBIND11_HEADERS AND FIRN_PYTHON)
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
