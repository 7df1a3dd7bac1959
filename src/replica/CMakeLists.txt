# SPDX-License-Identifier: Apache-2.0
firn_part(replica
  SOURCES accepted_commands.cc applier.cc cold_row_gate.cc cold_row_loader.cc consistency_checker.cc
    disk_health.cc driver.cc entry_clock.cc forwarder.cc lease_keeper.cc link_monitor.cc loan_keeper.cc
    log_read_ahead.cc log_scrubber.cc log_trimmer.cc member_lags.cc membership_rules.cc
    cluster_clock.cc fitness.cc fitness_monitor.cc node_repair.cc time_marker.cc
    proposals.cc read_index_queue.cc replica.cc row_prefetcher.cc store_replacer.cc
    claim_index.cc hold_queue.cc published_store.cc request_inbox.cc turn_arbiter.cc
    leader_lease.cc lease_promise.cc level_gate.cc batch_pacer.cc round_trip_meter.cc
  USES backup replica_snapshot replica_node replica_state member_archive archive_writer db db_read replica_log
    replica_types wal etcd env raft base)
if(FIRN_TESTS)
  firn_test(replicated_database_test
    SOURCES wide_commit_test.cc state/etcd_size_meter_test.cc cluster_clock_test.cc
      state/database_writer_test.cc
    LINKS firn_replica firn_backup firn_stores_testing)
  firn_test(replica_test SHARDS 3
    SOURCES bad_link_test.cc batch_pacer_test.cc blank_voter_test.cc
      archive_handover_test.cc cold_row_gate_test.cc cold_snapshot_test.cc entry_clock_test.cc
      consistency_checker_test.cc dense_tables_test.cc
      driver_etcd_test.cc driver_health_test.cc driver_leadership_test.cc driver_log_test.cc
      driver_test.cc fitness_test.cc fitness_timeline_test.cc forwarder_test.cc full_disk_test.cc
      interrupted_write_test.cc lease_keeper_test.cc limits_test.cc loan_test.cc
      level_gate_test.cc membership_change_test.cc
      membership_rules_test.cc proposals_test.cc range_delete_test.cc read_index_queue_test.cc
      repair_test.cc replica_test.cc state_snapshot_test.cc unfit_member_test.cc
      write_health_test.cc
      backup/restoration_test.cc
      log/raft_log_test.cc log/vote_file_test.cc node/recovery_test.cc state/author_test.cc
      state/count_cost_test.cc state/etcd_rows_test.cc state/group_reader_test.cc
      state/historical_reader_test.cc
      state/read_retry_test.cc state/replica_state_test.cc state/state_machine_etcd_test.cc
      state/state_machine_test.cc state/store_size_test.cc types/identity_test.cc
      hold_queue_test.cc request_inbox_test.cc turn_arbiter_test.cc leader_lease_test.cc
    LINKS firn_replica firn_backup firn_stores_testing
    FULL SlowMembers.ALeaderHolds* SlowMembers.OneSnapshot*
      ColdRowGateTest.RecoversFromTooMany* Loan.NoBorrowedTable* Loan.TheRemoval*
      Loan.AMemberThatWasAway* Loan.ASecondVoter* Loan.ALeaderThatBorrows*
    SLOW DriverStorm.* EtcdDriverTest.DeletesALargeRange*
    CONCURRENT ProcessDurabilityTest.* ReplicaTest.* RequestInbox.* TurnArbiterThreads.*)
endif()
