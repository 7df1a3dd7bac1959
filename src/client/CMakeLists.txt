# SPDX-License-Identifier: Apache-2.0
firn_part(client
  SOURCES backup_stream.cc retry_loop.cc client.cc endpoint_text.cc failure.cc grpc_transport.cc
    metadata.cc retry_policy.cc scan_stream.cc sessions.cc snapshot_reader.cc wire_cause.cc
  USES rpc net base LINKS firn_messages PRECOMPILED rpc)
target_link_libraries(firn_client PRIVATE firn_grpc)
if(FIRN_TESTS)
  firn_test(client_test
    SOURCES backup_stream_test.cc retry_loop_test.cc client_test.cc concurrent_test.cc
      endpoint_text_test.cc endpoints_test.cc metadata_test.cc retry_policy_test.cc
      scan_stream_test.cc sessions_test.cc
    LINKS firn_client firn_proto
    CONCURRENT *)
endif()
