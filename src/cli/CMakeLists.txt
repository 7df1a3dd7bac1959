# SPDX-License-Identifier: Apache-2.0
# What the commands share; commands/ adds their sources to these two targets. The library has what
# tests and the cluster benchmark link, the program the rest.
find_package(CLI11 REQUIRED)
find_package(nlohmann_json REQUIRED)
firn_part(client_verbs
  SOURCES atomic_file.cc batch_lines.cc byte_count.cc child_process.cc client_command.cc
    command_line.cc demo_load.cc demo_script.cc error_report.cc file_owner.cc input.cc
    json_output.cc notation.cc path_kind.cc paths.cc private_files.cc text_table.cc
  USES archive_commands usage client backup replica db tls env base
  LINKS CLI11::CLI11 nlohmann_json::nlohmann_json PRECOMPILED rpc)
if(FIRN_TESTS)
  firn_test(cli_test
    SOURCES atomic_file_test.cc batch_lines_test.cc client_against_server_test.cc
      client_commands_golden_test.cc demo_script_test.cc error_report_test.cc notation_test.cc
      private_files_test.cc store/store_test.cc
    LINKS firn_cli_store firn_server
    CONCURRENT *)
endif()
find_path(LEVELDB_HEADERS leveldb/db.h REQUIRED)
# Statically if possible, because libfirn-leveldb may be installed under the shared library's name.
find_library(FIRN_LEVELDB_READER NAMES libleveldb.a leveldb NAMES_PER_DIR REQUIRED)
find_library(SNAPPY_LIBRARY snappy REQUIRED)
pkg_check_modules(editline REQUIRED IMPORTED_TARGET libedit)
pkg_check_modules(yaml REQUIRED IMPORTED_TARGET yaml-0.1)
add_executable(firn_cli
  etcd_config_file.cc etcd_data_directory.cc etcd_flag_table.cc etcd_flags.cc go_flag_values.cc
  imported_database.cc leveldb_reader.cc moment_flags.cc new_cluster.cc restore_archive.cc
  restore_backup.cc restore_etcd_snapshot.cc rocksdb_library.cc rocksdb_reader.cc setting_flags.cc)
set_source_files_properties(leveldb_reader.cc PROPERTIES
  COMPILE_OPTIONS -fno-rtti SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
set_target_properties(firn_cli PROPERTIES
  OUTPUT_NAME firn RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/bin")
target_compile_definitions(firn_cli PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
target_link_libraries(firn_cli PRIVATE
  firn_build_flags firn_client_verbs firn_server firn_etcd_messages firn_tls firn_db CLI11::CLI11
  PkgConfig::editline PkgConfig::yaml ${FIRN_LEVELDB_READER} ${SNAPPY_LIBRARY} ${CMAKE_DL_LIBS})
if(NOT FIRN_SANITIZE)
  # RPCs allocate and free in batches that overflow glibc's thread cache, which costs a fifth of a
  # get's time. The library leaves the choice of allocator to the application.
  find_library(JEMALLOC_LIBRARY jemalloc REQUIRED)
  target_link_libraries(firn_cli PRIVATE ${JEMALLOC_LIBRARY})
endif()
