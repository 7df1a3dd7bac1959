# SPDX-License-Identifier: Apache-2.0
# What clients and operators may call, as proto/ describes it.
find_package(OpenSSL REQUIRED)
firn_part(services
  SOURCES access_control.cc access_guard.cc access_log.cc access_rules.cc backup_call.cc
    client_port.cc cluster_level.cc cluster_service.cc duplex_call.cc guarded_stream.cc kv_service.cc
    member_authority.cc node_key.cc node_proof.cc operator_validation.cc outbox.cc page.cc
    page_token.cc refusal.cc rpc_counts.cc scan_calls.cc scan_pins.cc service_context.cc status_watch.cc
    storage_service.cc stream_call.cc stream_watch.cc unary_call.cc user_token.cc address_conflict.cc
    write_validation.cc
  USES rpc http peer support tls replica etcd db env base
  LINKS firn_messages firn_etcd_messages OpenSSL::Crypto)
if(FIRN_TESTS)
  firn_test(services_test
    SOURCES access_control_test.cc access_log_test.cc access_rules_test.cc backup_call_test.cc
      cluster_level_test.cc health_service_test.cc kv_service_test.cc member_authority_test.cc
      node_key_test.cc node_proof_test.cc operator_validation_test.cc refusal_golden_test.cc
      scan_bounds_test.cc scan_service_test.cc user_token_test.cc address_conflict_test.cc
      write_validation_test.cc
    LINKS firn_services firn_server
    CONCURRENT *)
endif()
