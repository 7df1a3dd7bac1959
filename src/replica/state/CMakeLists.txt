# SPDX-License-Identifier: Apache-2.0
# The state machine, which applies commands to the store.
firn_part(replica_state
  SOURCES append_limit.cc change_blocks.cc change_reader.cc change_rows.cc checked_adds.cc
    database_row.cc database_writer.cc etcd_rows.cc etcd_size_meter.cc
    group_batch.cc group_reader.cc group_writes.cc
    historical_reader.cc needed_rows.cc read_checks.cc read_retry.cc recent_changes.cc
    replica_state.cc session_table.cc span_cursor.cc state_machine.cc store_size.cc store_view.cc
  USES db db_read db_tree replica_types version sstable memtable wal etcd env raft format base)
