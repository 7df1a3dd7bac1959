# SPDX-License-Identifier: Apache-2.0
# The Raft log and the vote on disk.
firn_part(replica_log
  SOURCES log_loss.cc raft_log.cc tail_shape.cc unsynced_marker.cc vote_file.cc
  USES replica_types wal env raft base)
