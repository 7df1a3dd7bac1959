# SPDX-License-Identifier: Apache-2.0
firn_part(db
  SOURCES backup.cc change_log.cc checkpoint.cc commit_queue.cc compactor.cc compactor_pace.cc database.cc database_handle.cc destroy.cc engine.cc estimate.cc event_log.cc flusher.cc
          insert_operation.cc keyspaces.cc open.cc open_bulk_load.cc open_transaction.cc operands_above.cc
          options_check.cc read_only.cc read_path.cc shared_resources.cc statistics.cc transaction.cc write_path.cc
          memory_budget.cc
          known_tables.cc repair.cc repair_log.cc repair_merge.cc
          repair_output.cc table_remains.cc
          database_iterator.cc iterator.cc merged_value.cc merging_cursor.cc read_set.cc run_cursor.cc
          scan_bounds.cc
          directory_listing.cc directory_lock.cc tombstone_skip_cache.cc
          original_files.cc point_read.cc tree.cc view.cc
  USES compaction version sstable memtable wal format env base)
if(FIRN_TESTS)
  firn_test(db_test
    SOURCES commit_queue_test.cc flush_cut_test.cc flusher_test.cc options_check_test.cc
      prepared_memory_test.cc publisher_test.cc tombstone_skip_cache_test.cc tree_test.cc
      view_test.cc
    LINKS firn_db
    SLOW OpeningAhead.KeepsWholeOnly*
    CONCURRENT CommitQueue.* CurrentView.* Publisher.*)
endif()
