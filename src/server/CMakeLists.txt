# SPDX-License-Identifier: Apache-2.0
# Configuration, startup and shutdown of a node.
find_package(tomlplusplus REQUIRED)  # A library, or only headers, as the system packages it.
firn_part(server
  SOURCES addresses_file.cc archive_opener.cc bootstrap.cc bound_ports.cc claims.cc
    cluster_client.cc component_settings.cc config_loader.cc config_validation.cc exposed_ports.cc
    founding_rules.cc health_monitor.cc initial_cluster.cc initial_members.cc join_completion.cc
    join_file.cc membership_reconciler.cc moved_members.cc node_reporter.cc page_addresses.cc
    peer_calls.cc pre_join_service.cc process_limits.cc rpc_options.cc server.cc server_addresses.cc
    service_manager.cc setting_options.cc setting_values.cc settings.cc srv_discovery.cc stop_signals.cc sweeper.cc
    takeover_founder.cc
  USES takeover client etcd_api firn_api service status access member rpc http peer net tls replica db env
    member_archive s3 base PRECOMPILED rpc)
target_link_libraries(firn_server PRIVATE tomlplusplus::tomlplusplus)
target_compile_definitions(firn_server PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
if(FIRN_TESTS)
  firn_test(server_test
    SOURCES config_loader_test.cc connection_flood_test.cc founding_rules_test.cc
      initial_cluster_test.cc page_addresses_test.cc
      server_test.cc service_manager_test.cc setting_values_test.cc
      setting_options_test.cc settings_test.cc
    LINKS firn_server firn_proto
    CONCURRENT *)
endif()
