# SPDX-License-Identifier: Apache-2.0
# Configuration, startup and shutdown of a node.
firn_part(server
  SOURCES addresses_file.cc archive_opener.cc bootstrap.cc claims.cc cluster_client.cc config_loader.cc
    config_validation.cc exposed_ports.cc founding_rules.cc initial_cluster.cc initial_members.cc
    join_completion.cc
    join_file.cc membership_reconciler.cc moved_members.cc page_addresses.cc peer_calls.cc
    pre_join_service.cc process_limits.cc
    rpc_options.cc server.cc server_addresses.cc service_manager.cc setting_values.cc settings.cc
    srv_discovery.cc stop_signals.cc takeover_founder.cc
  USES takeover client etcd_api firn_api service status access member rpc http peer net tls replica db env
    member_archive s3 base PRECOMPILED rpc)
target_compile_definitions(firn_server PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
if(FIRN_TESTS)
  firn_test(server_test
    SOURCES config_loader_test.cc connection_flood_test.cc founding_rules_test.cc
      initial_cluster_test.cc page_addresses_test.cc
      server_test.cc service_manager_test.cc setting_values_test.cc
      settings_test.cc
    LINKS firn_server firn_proto
    CONCURRENT *)
endif()
