# SPDX-License-Identifier: Apache-2.0
# The method table, and the calls that take a request from the transport to its handler.
firn_part(service
  SOURCES api_runtime.cc call_context.cc call_counts.cc client_port.cc grpc_call.cc
    guarded_stream.cc health_service.cc method_table.cc outbox.cc reflection_service.cc
    freed_memory.cc relay_envelope.cc relay_port.cc relayed_call.cc request_key.cc stream_meter.cc
    stream_watch.cc inner_call.cc
  USES status access member cluster_member replica server_config usage peer replica_types rpc net
    relay db db_directory env base
  LINKS firn_messages)
if(FIRN_TESTS)
  firn_test_sources(server_test
    method_table_test.cc outbox_test.cc request_key_test.cc standard_services_test.cc
    stream_watch_test.cc ../../cluster/member/node_keys_test.cc
    ../../cluster/member/node_proof_test.cc ../access/access_control_test.cc
    ../access/access_log_test.cc ../access/idle_tokens_test.cc ../access/user_token_test.cc
    ../firn/backup_test.cc ../firn/kv_service_test.cc ../firn/member_authority_test.cc
    ../firn/operator_validation_test.cc ../firn/page_token_test.cc ../firn/scan_pins_test.cc
    ../firn/scan_test.cc ../firn/usage_test.cc ../firn/write_validation_test.cc
    ../member/rpc_error_test.cc ../member/status_watch_test.cc)
endif()
