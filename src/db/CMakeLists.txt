# SPDX-License-Identifier: Apache-2.0
firn_part(db
  SOURCES backup.cc blob_repair.cc
    bulk_load.cc change_log.cc change_stream.cc checkpoint.cc commit_queue.cc compaction_pacer.cc compactor.cc
    database.cc database_handle.cc database_iterator.cc destroy.cc directory.cc directory_format.cc
    directory_lock.cc directory_source.cc engine.cc estimate.cc event_log.cc file_jobs.cc
    flusher.cc follower.cc health_reporter.cc
    history_accountant.cc housekeeper.cc insert_operation.cc iterator.cc keyspace_options.cc keyspaces.cc known_tables.cc
    level_sizing.cc leveldb_guard.cc memory_budget.cc merged_value.cc merging_cursor.cc
    multi_get.cc open.cc open_options.cc option_field.cc pinned_files.cc primary_engine.cc reader.cc reader_engine.cc
    operand_search.cc option_table.cc point_read.cc read_only_file_system.cc read_path.cc
    read_set.cc released_options.cc repair.cc run_cursor.cc scan_bounds.cc scrubber.cc
    reserve_files.cc shared_resources.cc
    space_reserve.cc statistics.cc tombstone_skip_cache.cc transaction.cc tree.cc unlocked_files.cc
    upcoming_values.cc verify.cc version_scan.cc view.cc write_path.cc
    blob_collector.cc manual_compaction.cc plan_runner.cc salvager.cc
  USES compaction version sstable memtable wal format env base)
if(FIRN_TESTS)
  firn_test(db_test
    SOURCES commit_queue_test.cc file_jobs_test.cc
      flush_cut_test.cc flusher_test.cc level_sizing_test.cc option_field_test.cc
      option_table_test.cc prepared_memory_test.cc publisher_test.cc tombstone_skip_cache_test.cc
      reserve_files_test.cc tree_test.cc view_test.cc write_path_test.cc
    LINKS firn_db
    SLOW OpeningAhead.KeepsWholeOnly*
    CONCURRENT CommitQueue.* CurrentView.* Publisher.*)
endif()
