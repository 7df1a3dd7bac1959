# SPDX-License-Identifier: Apache-2.0
add_subdirectory(bridge)
firn_part(consensus SOURCES raft.cc USES base LINKS firn_raft_bridge)
if(FIRN_TESTS)
  firn_test(consensus_test
    SOURCES raft_determinism_test.cc raft_flow_test.cc raft_test.cc
    LINKS firn_consensus
    EXTENDED RaftDeathTest.*)
endif()
