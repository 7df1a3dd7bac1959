# SPDX-License-Identifier: Apache-2.0
# The server side of gRPC.
find_package(ZLIB REQUIRED)
pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
firn_part(rpc
  SOURCES connection_mux.cc deferred_list.cc field_count.cc header_name.cc header_validator.cc
    http2_session.cc library_log.cc message_layout.cc read_pace.cc response_account.cc
    response_queue.cc rpc_server.cc server_call.cc wire_format.cc
  USES net tls limits env base LINKS firn_messages PkgConfig::nghttp2 ZLIB::ZLIB)
target_compile_definitions(firn_rpc PRIVATE ZLIB_CONST)
target_link_libraries(firn_rpc PRIVATE $<TARGET_NAME_IF_EXISTS:absl::log_initialize>)
if(FIRN_TESTS)
  firn_test(rpc_test
    SOURCES connection_mux_test.cc field_count_test.cc header_validator_test.cc
      http2_session_test.cc request_budget_test.cc response_account_test.cc rope_test.cc
      rpc_server_test.cc
    LINKS firn_rpc
    CONCURRENT *)
endif()
