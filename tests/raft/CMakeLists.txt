# SPDX-License-Identifier: Apache-2.0
add_library(firn_random_cluster STATIC random_cluster.cc)
target_include_directories(firn_random_cluster PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(firn_random_cluster PRIVATE firn_build_flags PUBLIC firn_raft)
if(FIRN_OPTIMIZE_HOT_PARTS)
  target_compile_options(firn_random_cluster PRIVATE -O1)
endif()
firn_test(raft_test
  SOURCES etcd_data_test.cc invariants_test.cc message_test.cc raft_test.cc random_cluster_test.cc
    deferred_messages_test.cc recovery_test.cc twin_test.cc
  LINKS firn_random_cluster
  SLOW *InFiveThousandSeeds
  CONCURRENT RandomSchedules.*)

set(program RAFT_TEST=$<TARGET_FILE:raft_test>)
firn_python_test(raft.twin go PYTEST etcd_module_test.py
  ENVIRONMENT ${program} RAFT_TWIN_STEPS=25000)
firn_python_test(raft.twin.long outside PYTEST etcd_module_test.py
  ENVIRONMENT ${program} RAFT_TWIN_STEPS=1000000)
