# SPDX-License-Identifier: Apache-2.0
# etcd's API, version 3: proto/etcd over src/etcd.
find_path(CRYPT_HEADERS crypt.h REQUIRED)  # Names the library before the build, if it is missing.
firn_part(etcd_api
  SOURCES auth_service.cc auto_compaction.cc catch_up_gate.cc cluster_service.cc etcd_api.cc
    etcd_error.cc etcd_metrics.cc etcd_monitor.cc etcd_node.cc etcd_services.cc import_service.cc
    json_encoding.cc json_gateway.cc kv_conversion.cc kv_service.cc kv_validation.cc
    lease_service.cc lock_service.cc lock_waiter.cc login_session.cc login_throttle.cc
    maintenance_service.cc metrics_ports.cc open_streams.cc password_workers.cc passwords.cc
    quota.cc range_sender.cc response_builder.cc snapshot_export.cc snapshot_plan.cc
    snapshot_sender.cc watch_service.cc
  USES service status access member cluster_member replica server_config replica_state db peer
    db_read db_directory replica_types http rpc net etcd env base json
  LINKS firn_etcd_messages crypt PRECOMPILED rpc)
if(FIRN_TESTS)
  firn_test_sources(server_test
    auto_compaction_test.cc catch_up_gate_test.cc login_throttle_test.cc
    password_workers_test.cc passwords_test.cc snapshot_export_test.cc)
endif()
