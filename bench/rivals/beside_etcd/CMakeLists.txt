# SPDX-License-Identifier: Apache-2.0
# `firn bench cluster` execs firn-bench-cluster, which runs command.py from the source tree.
find_package(nlohmann_json REQUIRED)
configure_file(firn-bench-cluster.in ${PROJECT_BINARY_DIR}/bin/firn-bench-cluster @ONLY)

add_executable(firn_bench_cluster_program main.cc)
set_target_properties(firn_bench_cluster_program PROPERTIES
  OUTPUT_NAME firn-bench-grpc RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_include_directories(firn_bench_cluster_program PRIVATE ../..)
target_link_libraries(firn_bench_cluster_program PRIVATE firn_build_flags firn_env firn_base
  firn_etcd_messages firn_proto nlohmann_json::nlohmann_json)
add_dependencies(firn_bench_cluster_program firn_proto_python)

if(FIRN_TESTS)
  firn_cold_code(firn_bench_cluster_program)
  if(FIRN_OPTIMIZE_BY_PART)
    target_compile_definitions(firn_bench_cluster_program PRIVATE FIRN_BENCH_FOR_TESTS)
  endif()
endif()
