# SPDX-License-Identifier: Apache-2.0
firn_part(engine
  SOURCES backup.cc change_log.cc checkpoint.cc commit_queue.cc compactor.cc compactor_pace.cc database.cc database_handle.cc destroy.cc engine.cc estimate.cc event_log.cc flusher.cc
          insert_operation.cc keyspaces.cc open.cc open_bulk_load.cc open_transaction.cc operands_above.cc
          options_check.cc read_only.cc read_path.cc shared_resources.cc statistics.cc transaction.cc write_path.cc
          memory/memory_budget.cc
          repair/known_tables.cc repair/repair.cc repair/repair_log.cc repair/repair_merge.cc
          repair/repair_output.cc repair/table_remains.cc
          scan/database_iterator.cc scan/iterator.cc scan/merged_value.cc scan/merging_cursor.cc scan/read_set.cc scan/run_cursor.cc
          scan/scan_bounds.cc
          tree/directory_listing.cc tree/directory_lock.cc tree/empty_ranges.cc
          tree/original_files.cc tree/point_read.cc tree/tree.cc tree/view.cc
  USES compaction version table memtable wal values io base)
if(FIRN_TESTS)
  firn_test(engine_test
    SOURCES commit_queue_test.cc flush_cut_test.cc flusher_test.cc options_check_test.cc
      prepared_memory_test.cc publisher_test.cc tree/empty_ranges_test.cc tree/tree_test.cc
      tree/view_test.cc
    LINKS firn_engine
    SLOW OpeningAhead.KeepsWholeOnly*
    CONCURRENT CommitQueue.* CurrentView.* Publisher.*)
endif()
