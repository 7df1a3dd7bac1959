# SPDX-License-Identifier: Apache-2.0
# Object stores and archives on real S3 servers.
firn_python_test(archive.conformance outside PYTEST conformance_test.py
  ENVIRONMENT FIRN_S3_TEST=$<TARGET_FILE:s3_test>)
firn_python_test(archive.python processes PYTEST python_test.py -k Minio)
firn_python_test(archive.python.others outside PYTEST python_test.py -k "not Minio")

add_executable(archive_load archive_load.cc)
target_link_libraries(archive_load PRIVATE firn_build_flags firn::s3)
target_include_directories(archive_load PRIVATE ${PROJECT_SOURCE_DIR}/src)
firn_python_test(archive.outage outside PYTEST outage_test.py
  ENVIRONMENT FIRN_ARCHIVE_LOAD=$<TARGET_FILE:archive_load>)
firn_python_test(archive.server processes PYTEST server_test.py -k Minio)
firn_python_test(archive.server.others outside PYTEST server_test.py -k "not Minio")
add_executable(write_archive write_archive.cc)
target_link_libraries(write_archive PRIVATE firn_build_flags firn_archive)
firn_python_test(archive.commands extended PYTEST commands_test.py
  ENVIRONMENT FIRN_WRITE_ARCHIVE=$<TARGET_FILE:write_archive>)
add_executable(write_cold write_cold.cc)
target_link_libraries(write_cold PRIVATE firn_build_flags firn::s3)
firn_python_test(archive.cold_commands processes PYTEST cold_commands_test.py
  ENVIRONMENT FIRN_WRITE_COLD=$<TARGET_FILE:write_cold>)
add_executable(close_at_exit close_at_exit.cc)
target_link_libraries(close_at_exit PRIVATE firn_build_flags firn::s3)
target_include_directories(close_at_exit PRIVATE ${PROJECT_SOURCE_DIR}/src)
set(closer FIRN_CLOSE_AT_EXIT=$<TARGET_FILE:close_at_exit>)
firn_python_test(archive.exit quick PYTEST exit_test.py -k "not bucket" ENVIRONMENT ${closer})
firn_python_test(archive.exit.bucket processes PYTEST exit_test.py -k bucket ENVIRONMENT ${closer})
firn_python_test(archive.restore_sources quick PYTEST restore_sources_test.py
  ENVIRONMENT ${FIRN_HOST_ENVIRONMENT})
