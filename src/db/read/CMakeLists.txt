# SPDX-License-Identifier: Apache-2.0
# Point reads and scans.
firn_part(db_read
  SOURCES cached_reads.cc change_reader.cc database_iterator.cc estimate.cc iterator.cc
    merged_value.cc merging_cursor.cc multi_get.cc operand_search.cc point_read.cc read_path.cc read_set.cc
    run_cursor.cc scan_bounds.cc upcoming_values.cc version_scan.cc
  USES db_tree db_directory version sstable memtable format base)
