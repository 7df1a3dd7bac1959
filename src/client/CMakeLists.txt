# SPDX-License-Identifier: Apache-2.0
firn_part(client
  SOURCES backup_stream.cc client.cc snapshot_reader.cc
  USES client_http2 client_calls base LINKS firn_messages PRECOMPILED rpc)
if(FIRN_TESTS)
  firn_test(client_test
    SOURCES backup_stream_test.cc retry_loop_test.cc client_test.cc concurrent_test.cc
      retry_policy_test.cc
      calls/endpoint_text_test.cc calls/endpoints_test.cc calls/metadata_test.cc calls/sessions_test.cc
      calls/next_step_test.cc
      http2/client_session_test.cc http2/host_check_test.cc http2/http2_transport_test.cc
    LINKS firn_client firn_proto
    CONCURRENT *)
endif()
