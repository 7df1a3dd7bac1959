# SPDX-License-Identifier: Apache-2.0
# The state machine that founds, joins, moves and removes. It uses neither gRPC nor Asio.
firn_part(membership
  SOURCES address_publisher.cc bootstrapper.cc calls.cc change_decider.cc change_router.cc
    copy_detector.cc dialler_check.cc founder_election.cc founding_rules.cc founding_state.cc
    initial_cluster.cc initial_members.cc join_file.cc machine_context.cc member_finder.cc
    membership_machine.cc membership_runner.cc place_registrar.cc removal_detector.cc
    release_check.cc rival_detector.cc standing_files.cc
  USES cluster_member replica takeover replica_node replica_state replica_types net env raft base)
if(FIRN_TESTS)
  firn_test(membership_test
    SOURCES bootstrapper_test.cc founding_rules_test.cc initial_cluster_test.cc
      membership_machine_test.cc membership_runner_test.cc standing_test.cc
    LINKS firn_membership)
endif()
