# SPDX-License-Identifier: Apache-2.0
# From a write request to level 0.
firn_part(db_write
  SOURCES add_check.cc change_log.cc commit_queue.cc flusher.cc gate_proxy.cc insert_operation.cc
    key_set.cc keyspaces.cc stall_queue.cc sync_group.cc write_gate.cc write_path.cc
  USES compaction db_read db_tree wal memtable env format base)
