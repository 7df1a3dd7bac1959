# SPDX-License-Identifier: Apache-2.0
# The jobs of measure.py. They use only the public API.
add_executable(firn_bench_archive jobs.cc)
set_target_properties(firn_bench_archive PROPERTIES
  OUTPUT_NAME firn-bench-archive RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_include_directories(firn_bench_archive PRIVATE .. ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(firn_bench_archive PRIVATE firn_build_flags firn::s3)
if(FIRN_TESTS)
  firn_cold_code(firn_bench_archive)
endif()
