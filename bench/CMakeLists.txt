# SPDX-License-Identifier: Apache-2.0
# The engine benchmark, which `firn bench` execs. It is a separate program because it links
# whichever competing engines are installed.
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_path(ROCKSDB_HEADERS rocksdb/db.h)
find_library(ROCKSDB_LIBRARY rocksdb)
find_path(LEVELDB_HEADERS leveldb/db.h)
find_library(LEVELDB_LIBRARY leveldb)
find_path(LMDB_HEADERS lmdb.h)
find_library(LMDB_LIBRARY lmdb)

add_library(firn_bench_parts STATIC
  bench_directory.cc cluster/histogram.cc cluster/process_figures.cc conductor.cc engine.cc
    entries.cc html_report.cc load.cc meter.cc options.cc report.cc runner.cc workload.cc
    zipfian.cc)
target_include_directories(firn_bench_parts PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(firn_bench_parts PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
target_link_libraries(firn_bench_parts
  PRIVATE firn_build_flags CLI11::CLI11 nlohmann_json::nlohmann_json
  PUBLIC firn_db firn_env firn_base)
foreach(source leveldb_engine.cc lmdb_engine.cc rocksdb_engine.cc)
  string(REPLACE "_engine.cc" "" peer ${source})
  string(TOUPPER ${peer} name)
  if(${name}_HEADERS AND ${name}_LIBRARY)
    target_sources(firn_bench_parts PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    set_source_files_properties(${source} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # Each has a Slice.
    target_compile_definitions(firn_bench_parts PRIVATE FIRN_BENCH_${name})
    target_include_directories(firn_bench_parts SYSTEM PRIVATE ${${name}_HEADERS})
    target_link_libraries(firn_bench_parts PRIVATE ${${name}_LIBRARY})
  else()
    message(STATUS "firn bench is built without ${peer}: install lib${peer}-dev")
  endif()
endforeach()

add_executable(firn_bench main.cc)
set_target_properties(firn_bench PROPERTIES
  OUTPUT_NAME firn-bench RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_link_libraries(firn_bench PRIVATE firn_build_flags firn_bench_parts)

if(FIRN_TESTS)
  firn_test(bench_test SOURCES options_test.cc report_test.cc rows_test.cc LINKS firn_bench_parts)
  firn_python_test(smoke.bench.repeats quick SCRIPT ${PROJECT_SOURCE_DIR}/tests/smoke/bench_test.py
    -k earlier_runs ENVIRONMENT FIRN_BENCH_PROGRAM=$<TARGET_FILE:firn_bench>)
  firn_python_test(smoke.bench extended SCRIPT ${PROJECT_SOURCE_DIR}/tests/smoke/bench_test.py
    ENVIRONMENT FIRN_BENCH_PROGRAM=$<TARGET_FILE:firn_bench>)
endif()
