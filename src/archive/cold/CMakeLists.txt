# SPDX-License-Identifier: Apache-2.0
# Tables that the disk may lack, and that are then read from the archive.
firn_part(archive_cold
  SOURCES archived_tables.cc chunk_cache.cc cold_file.cc eviction_plan.cc metered_directory.cc
    pinned_blocks.cc placed_table.cc read_ahead.cc read_streams.cc read_tracker.cc table_object.cc
  USES archive_format archive_setup db version sstable wal format env base)
if(FIRN_TESTS)
  firn_test(archive_cold_test SOURCES eviction_plan_test.cc read_tracker_test.cc
    LINKS firn_archive_cold CONCURRENT ReadTrackerOnThreads.*)
endif()
