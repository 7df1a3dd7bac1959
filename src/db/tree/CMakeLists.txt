# SPDX-License-Identifier: Apache-2.0
# What the components of an open database share: its setup, memory, snapshots and current View.
firn_part(db_tree
  SOURCES cache_warmer.cc event_log.cc large_value_memory.cc memory_budget.cc replicated_time.cc
    space_reserve.cc tombstone_skip_cache.cc tree.cc view.cc write_watchers.cc
  USES db_directory version sstable memtable env format base)
