# SPDX-License-Identifier: Apache-2.0
# From settings to a node that serves, and to its end.
firn_part(server
  SOURCES call_watch.cc claims.cc cluster_client.cc config.cc config_file.cc exposure.cc founding_rules.cc
    join_file.cc membership_reconciler.cc node_admission.cc node_clients.cc node_setup.cc process_limits.cc server.cc
    service_notice.cc setting_text.cc settings.cc stop_signals.cc pre_join_service.cc
  USES client etcd_api services rpc http peer support tls replica db env base PRECOMPILED rpc)
target_compile_definitions(firn_server PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
if(FIRN_TESTS)
  firn_test(server_test
    SOURCES config_test.cc connection_flood_test.cc founding_rules_test.cc server_test.cc
      service_notice_test.cc
    LINKS firn_server
    CONCURRENT *)
endif()
