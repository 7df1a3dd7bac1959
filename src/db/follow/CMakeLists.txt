# SPDX-License-Identifier: Apache-2.0
# Follows another process's writes.
firn_part(db_follow
  SOURCES directory_source.cc follower.cc pinned_files.cc
  USES db_write db_tree db_directory version wal env format base)
