# SPDX-License-Identifier: Apache-2.0
# The files of `firn load` and `firn dump`, and their way into and out of a directory.
find_package(ZLIB REQUIRED)
pkg_check_modules(simdjson REQUIRED IMPORTED_TARGET simdjson)
firn_part(transfer
  SOURCES byte_source.cc directory_dump.cc directory_load.cc dump_writer.cc external_sorter.cc
    dialect_check.cc json_advice.cc json_columns.cc json_cursor.cc json_reader.cc table_frame.cc
    file_format.cc file_reader.cc json_row.cc json_text.cc record.cc spill_file.cc
    spreadsheet_guard.cc staged_load.cc table_header.cc table_reader.cc table_row.cc text_input.cc
    cell_text.cc comment_lines.cc seam_check.cc table_writer.cc value_writer.cc
  USES db env format base)
target_link_libraries(firn_transfer PRIVATE PkgConfig::simdjson PkgConfig::zstd ZLIB::ZLIB)
if(FIRN_TESTS)
  firn_test(transfer_test
    SOURCES directory_load_test.cc dump_writer_test.cc external_sorter_test.cc file_reader_test.cc
      table_writer_test.cc value_writer_test.cc
    LINKS firn_transfer PkgConfig::zstd ZLIB::ZLIB)
endif()
