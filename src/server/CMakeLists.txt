# SPDX-License-Identifier: Apache-2.0
# Startup and shutdown of a node.
firn_part(server
  SOURCES archive_opener.cc keyless_folder.cc late_store.cc lockout_check.cc
    bound_ports.cc component_settings.cc health_monitor.cc node_certificates.cc node_reporter.cc
    page_addresses.cc pre_join_service.cc process_limits.cc rpc_options.cc server.cc
    service_manager.cc stop_signals.cc sweeper.cc
  USES etcd_api firn_api service status cluster membership access member cluster_member replica
    takeover replica_node server_config member_archive db peer replica_types rpc net etcd tls s3
    replica_log replica_state version archive encryption stores env base
  PRECOMPILED rpc)
target_compile_definitions(firn_server PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
if(FIRN_TESTS)
  firn_test(server_test
    SOURCES page_addresses_test.cc rpc_options_test.cc server_test.cc
      service_manager_test.cc
      config/config_loader_test.cc config/setting_options_test.cc config/setting_values_test.cc
      config/settings_test.cc
    LINKS firn_server firn_proto
    FULL MetricsPage.PassesPromtoolCheck  # ./dev test does not install Prometheus.
    CONCURRENT *)
  # A process reports a shortage of descriptors for ten seconds, which other tests would see.
  firn_test(connection_flood_test SOURCES connection_flood_test.cc LINKS firn_server firn_proto
    CONCURRENT *)
endif()
