# SPDX-License-Identifier: Apache-2.0
# Sends and fetches state snapshots.
firn_part(replica_snapshot
  SOURCES checkpoint_fetcher.cc checkpoint_files.cc checkpoint_source.cc checkpoint_transfer.cc
    store_checkpoint.cc store_repair.cc
  USES replica_node replica_state db replica_types version sstable env raft base)
