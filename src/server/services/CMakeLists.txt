# SPDX-License-Identifier: Apache-2.0
# The client and operator services defined in proto/.
find_package(OpenSSL REQUIRED)
find_package(nlohmann_json REQUIRED)
firn_part(services
  SOURCES access_control.cc access_guard.cc access_rules.cc call_context.cc calls.cc client_port.cc
    cluster_level.cc cluster_service.cc guarded_stream.cc jwt.cc kv_service.cc node_key.cc page.cc
    rpc_counts.cc rpc_error.cc service_context.cc storage_service.cc validation.cc
  USES rpc status http peer net tls replica etcd db env base
  LINKS firn_messages firn_etcd_messages OpenSSL::Crypto nlohmann_json::nlohmann_json)
if(FIRN_TESTS)
  firn_test(services_test
    SOURCES access_control_test.cc access_log_test.cc access_rules_test.cc address_conflict_test.cc
      backup_call_test.cc cluster_level_test.cc health_service_test.cc kv_service_test.cc
      member_authority_test.cc node_key_test.cc node_proof_test.cc operator_validation_test.cc
      refusal_golden_test.cc scan_bounds_test.cc scan_service_test.cc user_token_test.cc
      write_validation_test.cc
    LINKS firn_services firn_server
    CONCURRENT *)
endif()
