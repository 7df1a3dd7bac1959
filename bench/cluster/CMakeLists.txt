# SPDX-License-Identifier: Apache-2.0
# The cluster benchmark, which `firn bench cluster` execs. It does not link the systems under test;
# nodes run as separate processes.
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
if(FIRN_TESTS AND FIRN_OPTIMIZE_BY_PART)  # See firn_cold_code.
  add_compile_definitions(FIRN_BENCH_FOR_TESTS)
endif()

add_library(firn_bench_cluster_options STATIC options.cc)
target_include_directories(firn_bench_cluster_options PUBLIC ..)
target_link_libraries(firn_bench_cluster_options
  PRIVATE firn_build_flags CLI11::CLI11 PUBLIC firn_env firn_base)

add_executable(firn_bench_cluster_program main.cc)
set_target_properties(firn_bench_cluster_program PROPERTIES
  OUTPUT_NAME firn-bench-cluster RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_link_libraries(firn_bench_cluster_program PRIVATE firn_build_flags
  firn_bench_cluster_options firn_etcd_messages firn_proto firn_cli_common
  nlohmann_json::nlohmann_json)

if(FIRN_TESTS)
  firn_cold_code(firn_bench_cluster_options)
  firn_cold_code(firn_bench_cluster_program)
  firn_test(bench_cluster_test LABEL bench SOURCES options_test.cc LINKS firn_bench_cluster_options)
endif()
