# SPDX-License-Identifier: Apache-2.0
# How much each part is optimised, in the builds that trade some speed for a shorter wait.

set(FIRN_DB_PARTS version db_directory db_tree db_read compaction db_write db_repair db_follow
  db_remote db db_async)
set(FIRN_ARCHIVE_PARTS archive_format archive_setup archive_cold archive_identity archive_restore
  archive_writer archive)

# FIRN_OPTIMIZE_HOT_PARTS: tests spend their time in these parts. A build for tests optimises nothing
# else, which compiles 2.5 times faster under sanitizers.
set(FIRN_HOT_PARTS base env env_testing format wal memtable sstable ${FIRN_DB_PARTS} raft)

# FIRN_OPTIMIZE_BY_PART: the program of ./dev run is soon built, and nearly as fast as the release.
# Small parts in which a request or a load spends its time are optimised fully. Those that start the
# server, run a command, or wait for a bucket or a node get the quickest level. The rest gets -O1.
set(FIRN_REQUEST_PARTS memtable net rpc etcd usage service transfer)
set(FIRN_COLD_PARTS db_directory db_repair ${FIRN_ARCHIVE_PARTS} stores s3 encryption tls replica_node
  replica_snapshot member_archive backup client client_database db_remote db_async
  membership cluster_member takeover cluster server_config
  replica_restore page status server cli_common archive_commands cli_etcd import cli_store undo commands)
# GCC compiles a quarter faster than at -O0, where it emits every small function of the library.
set(FIRN_QUICKEST_LEVEL -Og)

# firn_level_of(PART RESULT): the flag for PART, or nothing if the build type decides.
function(firn_level_of part result)
  set(level "")
  if(FIRN_OPTIMIZE_BY_PART AND part IN_LIST FIRN_REQUEST_PARTS)
    set(level -O2)
  elseif(FIRN_OPTIMIZE_BY_PART AND part IN_LIST FIRN_COLD_PARTS)
    set(level ${FIRN_QUICKEST_LEVEL})
  elseif(FIRN_OPTIMIZE_BY_PART OR (FIRN_OPTIMIZE_HOT_PARTS AND part IN_LIST FIRN_HOT_PARTS))
    set(level -O1)
  endif()
  set(${result} "${level}" PARENT_SCOPE)
endfunction()

# firn_cold_code(TARGET): for code outside the parts that takes longer to optimise than it runs.
function(firn_cold_code target)
  if(FIRN_OPTIMIZE_BY_PART)
    target_compile_options(${target} PRIVATE ${FIRN_QUICKEST_LEVEL})
  endif()
endfunction()

# firn_link_first(PART LEVEL): the linker keeps the first copy of each inline function. So the objects
# of an optimised part precede those of a program with the property FIRN_UNOPTIMIZED.
function(firn_link_first part level)
  set(objects "$<FILTER:$<TARGET_OBJECTS:firn_${part}>,INCLUDE,[.]o$>")
  target_link_options(firn_${part} INTERFACE "$<$<BOOL:$<TARGET_PROPERTY:FIRN_UNOPTIMIZED>>:${objects}>")
  if(level STREQUAL -O2)
    set_property(GLOBAL APPEND PROPERTY FIRN_FULLY_OPTIMIZED_OBJECTS "${objects}")
  endif()
endfunction()
