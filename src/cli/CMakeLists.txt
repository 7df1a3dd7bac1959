# SPDX-License-Identifier: Apache-2.0
# The program.
add_executable(firn_cli main.cc)
set_target_properties(firn_cli PROPERTIES
  OUTPUT_NAME firn RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_link_libraries(firn_cli PRIVATE firn_build_flags firn_commands)
# Only main.cc has the commit, so a new commit compiles nothing else. The linters need it unbuilt.
set(write_commit ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR}
  -DOUTPUT=${CMAKE_CURRENT_BINARY_DIR}/commit.inc -P ${PROJECT_SOURCE_DIR}/cmake/Commit.cmake)
execute_process(COMMAND ${write_commit} COMMAND_ERROR_IS_FATAL ANY)
add_custom_target(firn_commit COMMAND ${write_commit} BYPRODUCTS commit.inc
  COMMENT "Checking the commit" VERBATIM)
add_dependencies(firn_cli firn_commit)
target_include_directories(firn_cli PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
if(FIRN_OPTIMIZE_BY_PART)  # The best copy of each inline function comes first.
  get_property(objects GLOBAL PROPERTY FIRN_FULLY_OPTIMIZED_OBJECTS)
  target_link_options(firn_cli PRIVATE ${objects})
  set_target_properties(firn_cli PROPERTIES FIRN_UNOPTIMIZED ON)
endif()
firn_cold_code(firn_cli)
if(NOT FIRN_SANITIZE)
  # RPCs allocate and free in batches that overflow glibc's thread cache, which costs a fifth of a
  # get's time. The library leaves the choice of allocator to the application.
  find_library(JEMALLOC_LIBRARY jemalloc REQUIRED)
  target_link_libraries(firn_cli PRIVATE ${JEMALLOC_LIBRARY})
endif()
if(FIRN_TESTS)
  firn_test(cli_test
    SOURCES client_against_server_test.cc client_commands_golden_test.cc
      commands/demo_script_test.cc common/atomic_file_test.cc common/error_report_test.cc
      common/json_output_test.cc common/notation_test.cc common/private_files_test.cc
      store/batch_lines_test.cc store/store_test.cc
    LINKS firn_commands firn_proto
    CONCURRENT *)
endif()
