# SPDX-License-Identifier: Apache-2.0
firn_part(db
  SOURCES backup.cc bulk_load.cc change_stream.cc checkpoint.cc database.cc database_handle.cc
    engine.cc engine_mirror_store.cc health_reporter.cc housekeeper.cc idle_flusher.cc traced_multi_get.cc
    keyspace_options.cc load_commit.cc load_tables.cc
    open.cc open_options.cc option_field.cc option_table.cc primary_engine.cc reader.cc
    reader_engine.cc recorded_options.cc released_options.cc shared_resources.cc statistics.cc
    local_changes.cc local_transaction.cc open_remote.cc transact.cc transaction.cc view_copy.cc
  USES db_remote db_follow db_repair db_write compaction db_read db_tree db_directory version sstable wal
    memtable env format base)
if(FIRN_TESTS)
  firn_test(db_test
    SOURCES cache_use_test.cc open_remote_test.cc
      option_field_test.cc option_table_test.cc prepared_memory_test.cc read/cached_reads_test.cc
      directory/file_jobs_test.cc directory/reserve_files_test.cc tree/memory_shares_test.cc
      tree/tombstone_skip_cache_test.cc tree/tree_test.cc tree/view_test.cc
      version/level_sizing_test.cc write/commit_queue_test.cc
      write/flush_cut_test.cc write/flusher_test.cc write/key_set_test.cc write/publisher_test.cc
      write/sync_group_test.cc write/write_gate_test.cc write/write_path_test.cc
    LINKS firn_db
    SLOW EndlessLoad.* OpeningAhead.KeepsWholeOnly*
    CONCURRENT BackpressureOnThreads.* BusyWritersOnThreads.* CommitQueue.* CurrentView.* Publisher.*
      CachedReadsTest.*Writer OnACluster.* SyncGroup*.* WriteGateOrder.*)
endif()
