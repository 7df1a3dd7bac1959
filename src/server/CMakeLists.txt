# SPDX-License-Identifier: Apache-2.0
# Configuration, startup and shutdown of a node.
firn_part(server
  SOURCES bootstrap.cc cluster_client.cc config.cc membership_reconciler.cc peer_calls.cc
    process.cc server.cc settings.cc
  USES client etcd_api services rpc status http peer net tls replica db env base PRECOMPILED rpc)
target_compile_definitions(firn_server PRIVATE FIRN_VERSION="${PROJECT_VERSION}")
if(FIRN_TESTS)
  firn_test(server_test
    SOURCES config_test.cc connection_flood_test.cc founding_rules_test.cc server_test.cc
      service_notice_test.cc
    LINKS firn_server
    CONCURRENT *)
endif()
