# SPDX-License-Identifier: Apache-2.0
firn_part(client
  SOURCES caller.cc client.cc failure.cc grpc_transport.cc metadata.cc streams.cc
  USES proto base PRECOMPILED rpc)
if(FIRN_TESTS)
  firn_test(client_test
    SOURCES backup_stream_test.cc caller_test.cc client_test.cc concurrent_test.cc
    endpoint_text_test.cc metadata_test.cc policy_test.cc scan_stream_test.cc sessions_test.cc
    LINKS firn_client
    CONCURRENT *)
endif()
