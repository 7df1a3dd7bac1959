# SPDX-License-Identifier: Apache-2.0
# firn/c.h
firn_part(c SOURCES c.cc USES db base)
target_compile_definitions(firn_c PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
if(FIRN_TESTS)
  enable_language(C)
  add_executable(c_test c_test.c)
  target_include_directories(c_test PRIVATE ${PROJECT_SOURCE_DIR}/include)
  target_compile_options(c_test PRIVATE -std=c99 -Wall -Wextra -Wpedantic -Werror)
  target_link_libraries(c_test PRIVATE firn_c)
  set_target_properties(c_test PROPERTIES LINKER_LANGUAGE CXX)
  # The test does not clean up after itself.
  add_test(NAME c_test COMMAND sh -c
    [[folder=$(mktemp -d) && trap 'rm -r "$folder"' EXIT && "$0" "$folder/db"]] $<TARGET_FILE:c_test>)
  set_tests_properties(c_test PROPERTIES LABELS quick)
endif()
