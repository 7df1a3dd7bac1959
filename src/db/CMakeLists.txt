# SPDX-License-Identifier: Apache-2.0
firn_part(db
  SOURCES backup.cc bulk_load.cc change_log.cc commit_queue.cc compactor.cc database.cc
    directory.cc directory_format.cc leveldb_guard.cc
    engine.cc flusher.cc history_reclaimer.cc iterator.cc keyspaces.cc
    memory_budget.cc merging_cursor.cc open.cc read_path.cc read_set.cc repair.cc
    level_sizing.cc option_table.cc
    scrubber.cc shared_resources.cc space_reserve.cc
    transaction.cc tree.cc view.cc write_path.cc
  USES compaction version sstable memtable wal format env base)
if(FIRN_TESTS)
  firn_test(db_test
    SOURCES commit_queue_test.cc flush_cut_test.cc flusher_test.cc level_sizing_test.cc
    option_table_test.cc
    prepared_memory_test.cc publisher_test.cc tombstone_skip_cache_test.cc tree_test.cc
    view_test.cc
    LINKS firn_db
    SLOW OpeningAhead.KeepsWholeOnly*
    CONCURRENT CommitQueue.* CurrentView.* Publisher.*)
endif()
