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
  firn_test(commit_queue_test SOURCES commit_queue_test.cc LINKS firn_engine
    LABELS unit concurrent)
  firn_test(empty_ranges_test SOURCES tree/empty_ranges_test.cc LINKS firn_engine)
  firn_test(flush_cut_test SOURCES flush_cut_test.cc LINKS firn_engine)
  firn_test(flusher_test SOURCES flusher_test.cc LINKS firn_engine)
  firn_test(options_check_test SOURCES options_check_test.cc LINKS firn_engine LABELS unit)
  firn_test(prepared_memory_test SOURCES prepared_memory_test.cc LINKS firn_engine)
  firn_test(publisher_test SOURCES publisher_test.cc LINKS firn_engine LABELS unit concurrent)
  firn_test(tree_test SOURCES tree/tree_test.cc LINKS firn_engine)
  firn_test(view_test SOURCES tree/view_test.cc LINKS firn_engine LABELS unit concurrent)
endif()
