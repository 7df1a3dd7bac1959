# SPDX-License-Identifier: Apache-2.0
# What earlier releases stored. Programs written against them, program_0.1.0.cc among others, are
# compiled by tests/install, which also looks for the symbols that they exported.
firn_test(stored_test SOURCES open_options_test.cc stored_test.cc LINKS firn_archive)
target_include_directories(stored_test PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_compile_definitions(stored_test PRIVATE FIRN_CMAKE="${CMAKE_COMMAND}")
add_executable(write_sample EXCLUDE_FROM_ALL write_sample.cc)
target_include_directories(write_sample PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(write_sample PRIVATE firn_build_flags firn_archive)
firn_python_test(compat.c_api quick PYTEST c_api_test.py releases_test.py)
if(FIRN_INSTALL)
  firn_python_test(compat.built_for_releases full PYTEST built_for_releases_test.py
    ENVIRONMENT ${FIRN_CONSUMER_ENVIRONMENT} FIRN_HAS_SERVER=$<$<BOOL:${FIRN_SERVER}>:1>)
endif()

if(FIRN_SERVER)
  firn_python_test(compat.backup quick PYTEST backup_test.py)
  firn_python_test(compat.encryption quick PYTEST encryption_test.py)
  firn_python_test(compat.server quick PYTEST server_test.py)
  firn_python_test(compat.server_archive quick PYTEST server_archive_test.py server_rewind_test.py)
endif()
