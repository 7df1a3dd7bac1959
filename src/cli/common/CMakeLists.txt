# SPDX-License-Identifier: Apache-2.0
# What the commands share: arguments, input and output, and paths.
find_package(CLI11 REQUIRED)
firn_part(cli_common
  SOURCES atomic_file.cc child_process.cc command_line.cc command_output.cc error_report.cc
    file_owner.cc input.cc json_output.cc key_presses.cc lifetime_text.cc new_cluster.cc notation.cc
    path_kind.cc paths.cc private_files.cc progress_ticker.cc terminal_size.cc text_table.cc
  USES backup replica_node archive replica_log replica_types db_directory wal env base json)
target_link_libraries(firn_cli_common PRIVATE CLI11::CLI11)
