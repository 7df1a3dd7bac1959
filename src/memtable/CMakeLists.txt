# SPDX-License-Identifier: Apache-2.0
set(MEMTABLE_SOURCES
  arena.cc chunk_pool.cc memtable.cc memtable_cursor.cc node.cc tree.cc tree_insert.cc)
firn_part(memtable SOURCES ${MEMTABLE_SOURCES} USES format base)
if(FIRN_TESTS)
  firn_test(memtable_test
    SOURCES arena_test.cc key_filter_test.cc memtable_test.cc
    LINKS firn_memtable
    CONCURRENT ChunkPool.IsThreadSafe)
  # A separate build in which threads may yield at every RacePoint (node.h).
  firn_test(memtable_race_test SOURCES memtable_race_test.cc ${MEMTABLE_SOURCES} LINKS firn_format firn_base CONCURRENT *)
  target_compile_definitions(memtable_race_test PRIVATE FIRN_RACE_POINTS)
endif()
