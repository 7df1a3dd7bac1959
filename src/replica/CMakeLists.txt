# SPDX-License-Identifier: Apache-2.0
firn_part(replica
  SOURCES applier.cc backup_source.cc checkpoint_fetcher.cc checkpoint_files.cc checkpoint_source.cc
    checkpoint_transfer.cc command.cc consistency_checker.cc disk_health.cc driver.cc
    etcd_rows.cc forwarder.cc group_reader.cc group_writes.cc historical_reader.cc identity.cc
    lease_keeper.cc log_loss.cc
    log_read_ahead.cc log_scrubber.cc log_trimmer.cc member.cc member_addresses.cc
    member_lags.cc membership_rules.cc node_directory.cc node_parts.cc
    node_opener.cc proposals.cc raft_log.cc read_index_queue.cc read_retry.cc recovery.cc replica.cc
    replica_state.cc restoration.cc row_prefetcher.cc session_table.cc state_machine.cc store_checkpoint.cc
    store_repair.cc store_replacer.cc store_size.cc unfinished_node.cc unsynced_marker.cc vote_file.cc
  USES etcd db version wal raft backup member_archive env base)
if(FIRN_TESTS)
  firn_test(replica_test SHARDS 3
    SOURCES adaptive_batcher_test.cc author_test.cc bad_link_test.cc consistency_checker_test.cc
      count_cost_test.cc driver_etcd_test.cc driver_health_test.cc driver_leadership_test.cc
      driver_log_test.cc driver_test.cc forwarder_test.cc full_disk_test.cc group_reader_test.cc
      historical_reader_test.cc identity_test.cc membership_change_test.cc membership_rules_test.cc
      proposals_test.cc raft_log_test.cc range_delete_test.cc
      read_index_queue_test.cc read_retry_test.cc recovery_test.cc repair_test.cc
      replica_state_test.cc replica_test.cc restoration_test.cc state_machine_etcd_test.cc
      state_machine_test.cc state_snapshot_test.cc store_size_test.cc vote_file_test.cc
    LINKS firn_replica
    SLOW DriverStorm.* EtcdDriverTest.DeletesALargeRange*
    CONCURRENT ProcessDurabilityTest.* ReplicaTest.*)
endif()
