# SPDX-License-Identifier: Apache-2.0
# The state machine, which applies commands to the store.
firn_part(replica_state
  SOURCES etcd_rows.cc group_reader.cc group_writes.cc historical_reader.cc needed_rows.cc
    read_retry.cc replica_state.cc session_table.cc state_machine.cc store_size.cc
  USES db db_read replica_types version wal etcd env raft base)
