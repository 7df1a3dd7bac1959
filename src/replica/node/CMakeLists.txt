# SPDX-License-Identifier: Apache-2.0
# A node's directory: creating, opening and recovering it.
firn_part(replica_node
  SOURCES node_directory.cc node_opener.cc node_parts.cc recovery.cc unfinished_node.cc
  USES replica_state member_archive archive db replica_log db_tree replica_types db_directory
    db_follow wal etcd env base)
