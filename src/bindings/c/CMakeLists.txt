# SPDX-License-Identifier: Apache-2.0
# firn/c.h
firn_part(c SOURCES archive.cc c.cc mirror.cc options.cc tuple_key.cc
  USES archive stores db db_remote format base)
target_compile_definitions(firn_c PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
# Its functions that are in libfirn_s3 (cmake/S3.cmake), and so hold machine code.
add_library(firn_c_s3 OBJECT EXCLUDE_FROM_ALL encryption.cc s3.cc)
set_target_properties(firn_c_s3 PROPERTIES UNITY_BUILD OFF)
target_include_directories(firn_c_s3 PRIVATE $<TARGET_PROPERTY:firn_c,INCLUDE_DIRECTORIES>)
target_link_libraries(firn_c_s3 PRIVATE firn_build_flags)
firn_disable_lto(firn_c_s3)
if(FIRN_TESTS)
  firn_test(c_options_test SOURCES options_test.cc LINKS firn_c)
  firn_test(c_encryption_test SOURCES encryption.cc encryption_test.cc LINKS firn_encryption)
  enable_language(C)
  add_executable(c_test c_test.c)
  target_include_directories(c_test PRIVATE ${PROJECT_SOURCE_DIR}/include)
  target_compile_options(c_test PRIVATE -std=c99 -Wall -Wextra -Wpedantic -Werror)
  target_link_libraries(c_test PRIVATE firn_c)
  target_link_libraries(c_test PRIVATE $<$<TARGET_EXISTS:firn_s3_static>:firn_s3_static>)
  target_compile_definitions(c_test PRIVATE FIRN_HAS_S3=$<TARGET_EXISTS:firn_s3_static>)
  set_target_properties(c_test PROPERTIES LINKER_LANGUAGE CXX)
  # The test does not clean up after itself.
  add_test(NAME c_test COMMAND sh -c
    [[folder=$(mktemp -d) && trap 'rm -r "$folder"' EXIT && "$@" "$folder/db"]]
    sh ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:c_test>)
  set_tests_properties(c_test PROPERTIES LABELS quick)
endif()
