# SPDX-License-Identifier: Apache-2.0
# The client and operator services defined in proto/.
find_package(OpenSSL REQUIRED)
find_package(nlohmann_json REQUIRED)
firn_part(services
  SOURCES calls.cc client_port.cc guarded_stream.cc outbox.cc rpc_counts.cc stream_watch.cc
    ../member/blocking_replica.cc ../member/cluster_level.cc ../member/rpc_error.cc
    ../member/status_queries.cc ../member/status_watch.cc ../access/access.cc
    ../access/access_control.cc ../access/access_guard.cc ../access/access_log.cc
    ../access/access_rules.cc ../access/credentials.cc ../access/jwt.cc ../access/node_keys.cc
    ../access/node_proof.cc ../access/user_token.cc ../firn/address_conflict.cc
    ../firn/cluster_service.cc ../firn/kv_service.cc ../firn/member_authority.cc
    ../firn/operator_validation.cc ../firn/page_token.cc ../firn/scan_pins.cc ../firn/scan_plan.cc
    ../firn/storage_service.cc ../firn/write_validation.cc
  USES rpc status http peer net tls replica etcd db env base
  LINKS firn_messages firn_etcd_messages OpenSSL::Crypto nlohmann_json::nlohmann_json)
if(FIRN_TESTS)
  firn_test(services_test
    SOURCES access_rules_test.cc health_service_test.cc stream_watch_test.cc
      ../member/cluster_level_test.cc ../member/rpc_error_test.cc ../access/access_control_test.cc
      ../access/access_log_test.cc ../access/node_keys_test.cc ../access/node_proof_test.cc
      ../access/user_token_test.cc ../firn/address_conflict_test.cc ../firn/backup_test.cc
      ../firn/kv_service_test.cc ../firn/member_authority_test.cc
      ../firn/operator_validation_test.cc ../firn/page_token_test.cc ../firn/scan_pins_test.cc
      ../firn/scan_test.cc ../firn/write_validation_test.cc
    LINKS firn_services firn_server
    CONCURRENT *)
endif()
