# SPDX-License-Identifier: Apache-2.0
set(MEMTABLE_SOURCES arena.cc chunk_pool.cc cursor.cc memtable.cc record.cc tree.cc tree_check.cc tree_insert.cc
  tree_split.cc tombstone_runs.cc)
firn_part(memtable SOURCES ${MEMTABLE_SOURCES} USES format base)
if(FIRN_TESTS)
  firn_test(memtable_test
    SOURCES arena_test.cc key_filter_test.cc memtable_test.cc
    LINKS firn_memtable)
  # A build of its own, in which threads give way at every RacePoint (race_point.h).
  firn_test(memtable_race_test SOURCES memtable_race_test.cc ${MEMTABLE_SOURCES} LINKS firn_format firn_base CONCURRENT *)
  target_compile_definitions(memtable_race_test PRIVATE FIRN_RACE_POINTS)
endif()
