# SPDX-License-Identifier: Apache-2.0
firn_test(engine_golden_test SOURCES engine_golden_test.cc LINKS firn_engine)

# Tests of one program under several labels: brief ones are unit tests, those named Soak go on for
# FIRN_SOAK_MINUTES.
firn_test(model_test SOURCES model_test.cc LINKS firn_engine FILTER "ModelBrief.*")
firn_test_group(model_test FILTER "Shards/Model.*" LABELS model TIMEOUT 600)
firn_test_group(model_test FILTER "ModelSoak.*" LABELS soak TIMEOUT 100000)
firn_test(crash_test SOURCES crash_test.cc LINKS firn_engine
  FILTER "Scripts/*:CrashScripts.*" LABELS crash TIMEOUT 600)
firn_test_group(crash_test FILTER "CrashSoak.*" LABELS soak TIMEOUT 100000)
firn_test(reopen_test SOURCES reopen_test.cc LINKS firn_engine)
firn_test(cold_tables_test SOURCES cold_tables_test.cc LINKS firn_engine)
firn_test(directory_test SOURCES directory_test.cc LINKS firn_engine LABELS crash)
firn_test(retention_test SOURCES retention_test.cc LINKS firn_engine)
firn_test(idle_test SOURCES idle_test.cc LINKS firn_engine)
firn_test(deleted_runs_test SOURCES deleted_runs_test.cc LINKS firn_engine
  FILTER "DeletedRunsOnThreads.*" LABELS unit concurrent)
firn_test_group(deleted_runs_test FILTER "-DeletedRunsOnThreads.*" LABELS unit TIMEOUT 300)
firn_test(range_deletes_test SOURCES range_deletes_test.cc LINKS firn_engine)
firn_test(keyspaces_test SOURCES keyspaces_test.cc LINKS firn_engine)
firn_test(database_test SOURCES changes_test.cc database_test.cc LINKS firn_engine)
firn_test(bulk_load_test SOURCES bulk_load_test.cc LINKS firn_engine)
firn_test(callbacks_test SOURCES callbacks_test.cc LINKS firn_engine)
firn_test(expiry_test SOURCES expiry_test.cc LINKS firn_engine)
firn_test(merge_test SOURCES merge_test.cc LINKS firn_engine)
firn_test(transaction_test SOURCES transaction_test.cc LINKS firn_engine LABELS unit concurrent)
firn_test(concurrent_test SOURCES concurrent_test.cc LINKS firn_engine LABELS concurrent)
# Not among the concurrent ones: ThreadSanitizer ends a child that starts threads.
firn_test(fork_test SOURCES fork_test.cc LINKS firn_engine LABELS crash)
firn_test(fault_test SOURCES fault_test.cc LINKS firn_engine LABELS crash TIMEOUT 600)
firn_test(thread_limit_test SOURCES thread_limit_test.cc LINKS firn_engine LABELS crash)
firn_test(damaged_merge_test SOURCES damaged_merge_test.cc LINKS firn_engine LABELS crash)
if(NOT FIRN_SANITIZE)  # Sanitizers map memory in their own way.
  foreach(kibibytes IN ITEMS 16 64)
    set(name large_pages_${kibibytes}k_test)
    firn_test(${name} SOURCES large_pages_test.cc LINKS firn_engine LABELS unit plain)
    math(EXPR bytes "${kibibytes} * 1024")
    target_compile_definitions(${name} PRIVATE FIRN_SYSTEM_PAGE_BYTES=${bytes})
    target_link_libraries(${name} PRIVATE ${CMAKE_DL_LIBS})
  endforeach()
endif()
firn_test(quota_test SOURCES quota_test.cc LINKS firn_engine LABELS crash)
firn_test(version_order_test SOURCES version_order_test.cc LINKS firn_engine)
firn_test(visibility_test SOURCES visibility_test.cc LINKS firn_engine LABELS unit concurrent)
firn_test(memory_budget_test SOURCES memory_budget_test.cc LINKS firn_engine
  FILTER "MemoryBudget.*" LABELS crash plain TIMEOUT 300)
firn_test_group(memory_budget_test FILTER "LongMemoryBudget.*" LABELS soak TIMEOUT 1200)
firn_test(large_values_test SOURCES large_values_test.cc LINKS firn_engine LABELS crash plain)

# The child is a process of its own, so that it can be killed.
add_executable(kill_child kill_child.cc)
target_include_directories(kill_child PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(kill_child PRIVATE firn_build_flags firn_engine GTest::gtest)
firn_test(kill_test SOURCES kill_test.cc LINKS firn_engine FILTER "Ways/KilledProcess.*"
  LABELS crash plain TIMEOUT 600)
firn_test_group(kill_test FILTER "KillSoak.*" LABELS soak TIMEOUT 100000)
add_dependencies(kill_test kill_child)
target_compile_definitions(kill_test PRIVATE FIRN_KILL_CHILD="$<TARGET_FILE:kill_child>")

firn_test(damage_test SOURCES damage_test.cc LINKS firn_engine FILTER "Specimens/Damaged.*"
  LABELS crash TIMEOUT 600)
firn_test_group(damage_test FILTER "DamageSoak.*" LABELS soak TIMEOUT 100000)
firn_test(repair_test SOURCES repair_test.cc LINKS firn_engine LABELS crash TIMEOUT 600)
