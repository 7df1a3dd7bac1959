# SPDX-License-Identifier: Apache-2.0
if(CMAKE_CROSSCOMPILING)
  firn_skipped_test(differential_test "the target has no RocksDB")
else()
  find_library(ROCKSDB_LIBRARY rocksdb REQUIRED)
  set(differential_test differential_test.cc)
endif()
firn_test(database_test SHARDS 4
  SOURCES add_test.cc backup_fault_test.cc blob_test.cc
    bulk_load_test.cc callbacks_test.cc catch_up_test.cc changes_test.cc cold_tables_test.cc
    clock_test.cc concurrent_test.cc
    cost_test.cc crash_test.cc damage_test.cc damaged_merge_test.cc database_test.cc deleted_runs_test.cc
    deleted_log_test.cc ${differential_test} directory_test.cc engine_golden_test.cc expiry_test.cc fault_test.cc
    dense_test.cc fork_test.cc full_disk_test.cc housekeeping_test.cc
    idle_test.cc keys_only_test.cc keyspaces_test.cc kill_test.cc large_merge_test.cc large_values_test.cc
    memory_budget_test.cc memory_cost_test.cc merge_test.cc model_test.cc overlapped_reads_test.cc
    parallel_files_test.cc quota_test.cc range_deletes_test.cc recorded_options_test.cc
    reopen_test.cc repair_test.cc retention_test.cc scrub_test.cc shared_sequences_test.cc
    side_by_side_test.cc sleep_test.cc
    space_test.cc steps_test.cc thread_limit_test.cc transact_test.cc transaction_test.cc version_order_test.cc
    visibility_test.cc watch_test.cc work_budget_test.cc
  LINKS firn_archive firn_stores_testing ${ROCKSDB_LIBRARY}
  CONCURRENT AddOnThreads.* */Visibility.* Concurrent.* DeletedRunsOnThreads.* Transactions.*
    ParallelFiles.* ScrubOnThreads.* SharedThreads.* SideBySideOnThreads.* TransactionsWithExpiry.*
    Transact.* TransactOnThreads.* Backup.RunsConcurrently* BulkLoad.LargeLoadIsAtomic* DatabaseDirectory.ReportsThisProcess*
    Watch.*
  SAMPLED */CrashDuring.* */Differential.* */FaultDuring.* */Repaired.* */Shortage.* *MatchTheModel
    Concurrent.BatchesAre* DamagedMerge.OlderValues* Merge.MatchesTheModel SideBySide.AFailedSlice*
  FULL */SpaceAtRest.* DatabaseDirectory.TwoHundredFit*
  EXTENDED LongCost.* LongMemoryBudget.* MemoryBudget.* LargeValues.* */KilledProcess.* Shards/Model.*
    Specimens/Damaged.* */FaultInEveryOperation.*
  SLOW ColdTables.* Idle.AQueueIs* Queue.ALookDoesNot* Forked.ChildrenAndTheir*
    */FaultDuring.*/DenseTables */FaultDuring.*/ZstdDictionaries
  TIMED *Soak.*)

include(CheckCXXSymbolExists)
check_cxx_symbol_exists(__GLIBC__ unistd.h FIRN_HAS_GLIBC)
if(NOT FIRN_HAS_GLIBC)
  firn_skipped_test(large_pages_test "musl's malloc would use the replaced munmap, but its own mmap")
elseif(NOT FIRN_SANITIZE)  # Sanitizers map memory in their own way.
  foreach(kibibytes IN ITEMS 16 64)
    set(name large_pages_${kibibytes}k_test)
    firn_test(${name} LABEL full SOURCES large_pages_test.cc LINKS firn_db)
    math(EXPR bytes "${kibibytes} * 1024")
    target_compile_definitions(${name} PRIVATE FIRN_SYSTEM_PAGE_BYTES=${bytes})
  endforeach()
endif()

# The child is a separate process, so that it can be killed. No quick test needs it.
add_executable(kill_child kill_child.cc)
target_include_directories(kill_child PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(kill_child PRIVATE firn_build_flags firn_db GTest::gtest)
firn_cold_code(kill_child)

add_subdirectory(archive)
