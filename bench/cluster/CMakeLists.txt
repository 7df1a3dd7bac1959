# SPDX-License-Identifier: Apache-2.0
# The cluster benchmark, which `firn bench cluster` execs. It does not link the systems under test;
# nodes run as separate processes.
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)

# The code that needs neither gRPC nor processes, so that it can be tested under sanitizers.
add_library(firn_bench_plan STATIC ../bench_directory.cc ../zipfian.cc histogram.cc key_chooser.cc
    options.cc)
target_include_directories(firn_bench_plan PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} ..)
target_link_libraries(firn_bench_plan PRIVATE firn_build_flags CLI11::CLI11 PUBLIC firn_base)

add_library(firn_bench_cluster STATIC
  load.cc measured_cluster.cc measurement.cc process_figures.cc report.cc wire.cc)
target_link_libraries(firn_bench_cluster
  PRIVATE firn_build_flags nlohmann_json::nlohmann_json
  PUBLIC firn_bench_plan firn_etcd_messages firn_client_verbs firn_env firn_base)
firn_precompile(firn_bench_cluster rpc)

add_executable(firn_bench_cluster_program main.cc)
set_target_properties(firn_bench_cluster_program PROPERTIES
  OUTPUT_NAME firn-bench-cluster RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_link_libraries(firn_bench_cluster_program PRIVATE firn_build_flags firn_bench_cluster)

if(FIRN_TESTS)
  firn_test(bench_cluster_test
    SOURCES histogram_test.cc key_chooser_test.cc options_test.cc
    LINKS firn_bench_plan)
endif()
