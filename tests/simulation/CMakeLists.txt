# SPDX-License-Identifier: Apache-2.0
add_library(firn_history STATIC history.cc)
target_include_directories(firn_history PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(firn_history PRIVATE firn_build_flags)
firn_test(simulation_test SHARDS 2
  SOURCES history_test.cc simulated_disk_test.cc simulation_test.cc
  LINKS firn_history firn_simulation
  SAMPLED Simulation.InvariantsHold*)
# Runs the same checker on histories recorded against real servers.
find_package(nlohmann_json REQUIRED)
add_executable(history_check history_check.cc)
firn_cold_code(history_check)
target_link_libraries(history_check
  PRIVATE firn_build_flags firn_history nlohmann_json::nlohmann_json)

add_library(firn_simulation STATIC administrator.cc archives.cc call_network.cc client.cc
  damage_injector.cc delivered_events.cc deployment.cc etcd_clients.cc etcd_watchers.cc liveness.cc
  machines.cc quorum_monitor.cc random_faults.cc restore_trial.cc restored_state.cc scenarios.cc
  identity_trials.cc server_process.cc simulation.cc site.cc users.cc workload.cc world.cc
  change_follower.cc clock_monitor.cc clock_trials.cc database_clients.cc database_context.cc
  session_sender.cc snapshot_reader.cc transaction_client.cc transaction_export.cc
  transaction_history.cc leader_leases.cc balancer.cc wide_committer.cc
  mirror_client.cc mirror_history.cc mirror_trials.cc mirror_user.cc simulated_connection.cc
  simulated_feed.cc simulated_read.cc view_responses.cc)
target_link_libraries(firn_simulation
  PRIVATE firn_build_flags firn_db firn_db_remote firn_replica_restore
  PUBLIC firn_history firn_membership firn_replica firn_env_testing firn_stores_testing GTest::gtest
    firn_relay)
