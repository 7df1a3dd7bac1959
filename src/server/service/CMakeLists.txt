# SPDX-License-Identifier: Apache-2.0
# The client and operator services defined in proto/.
find_package(OpenSSL REQUIRED)
find_package(nlohmann_json REQUIRED)
firn_part(services
  SOURCES call_context.cc calls.cc client_port.cc guarded_stream.cc rpc_counts.cc
    service_context.cc ../member/cluster_level.cc ../member/rpc_error.cc
    ../access/access_control.cc ../access/access_guard.cc ../access/access_rules.cc
    ../access/jwt.cc ../access/node_keys.cc ../firn/cluster_service.cc ../firn/kv_service.cc
    ../firn/scan_plan.cc ../firn/storage_service.cc ../firn/write_validation.cc
  USES rpc status http peer net tls replica etcd db env base
  LINKS firn_messages firn_etcd_messages OpenSSL::Crypto nlohmann_json::nlohmann_json)
if(FIRN_TESTS)
  firn_test(services_test
    SOURCES access_rules_test.cc health_service_test.cc ../member/cluster_level_test.cc
      ../member/rpc_error_test.cc ../access/access_control_test.cc ../access/access_log_test.cc
      ../access/node_keys_test.cc ../access/node_proof_test.cc ../access/user_token_test.cc
      ../firn/address_conflict_test.cc ../firn/backup_test.cc ../firn/kv_service_test.cc
      ../firn/member_authority_test.cc ../firn/operator_validation_test.cc
      ../firn/scan_pins_test.cc ../firn/scan_test.cc ../firn/write_validation_test.cc
    LINKS firn_services firn_server
    CONCURRENT *)
endif()
