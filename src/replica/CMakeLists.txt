# SPDX-License-Identifier: Apache-2.0
firn_part(replica
  SOURCES auditor.cc backup_source.cc vote_file.cc checkpoint_fetcher.cc checkpoint_source.cc command.cc driver.cc
    driver_install.cc driver_ready.cc etcd_history.cc etcd_rows.cc forwarder.cc identity.cc membership_rules.cc node_directory.cc proposals.cc
    raft_log.cc read_rounds.cc recovery.cc replica.cc replica_state.cc requests.cc restoration.cc session_table.cc
    state_machine.cc state_transfer.cc unfinished_node.cc unsynced_mark.cc
  USES etcd engine version wal consensus backup io base)
if(FIRN_TESTS)
  firn_test(auditor_test SOURCES auditor_test.cc LINKS firn_replica)
  firn_test(driver_test SOURCES driver_test.cc driver_etcd_test.cc LINKS firn_replica)
  firn_test(driver_leadership_test SOURCES driver_leadership_test.cc LINKS firn_replica)
  firn_test(driver_log_test SOURCES driver_log_test.cc LINKS firn_replica)
  firn_test(full_disk_test SOURCES full_disk_test.cc LINKS firn_replica)
  firn_test(state_snapshot_test SOURCES state_snapshot_test.cc LINKS firn_replica)
  firn_test(proposals_test SOURCES proposals_test.cc LINKS firn_replica)
  firn_test(gathering_test SOURCES gathering_test.cc LINKS firn_replica)
  firn_test(vote_file_test SOURCES vote_file_test.cc LINKS firn_replica)
  firn_test(membership_rules_test SOURCES membership_rules_test.cc LINKS firn_replica)
  firn_test(author_test SOURCES author_test.cc LINKS firn_replica)
  firn_test(state_machine_test SOURCES state_machine_test.cc LINKS firn_replica)
  firn_test(replica_test SOURCES replica_test.cc LINKS firn_replica LABELS unit concurrent)
  firn_test(identity_test SOURCES identity_test.cc LINKS firn_replica)
  firn_test(recovery_test SOURCES recovery_test.cc LINKS firn_replica)
  firn_test(restoration_test SOURCES restoration_test.cc LINKS firn_replica)
  firn_test(raft_log_test SOURCES raft_log_test.cc LINKS firn_replica)
endif()
