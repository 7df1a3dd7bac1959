# SPDX-License-Identifier: Apache-2.0
# Listeners, event loops, TLS, and the server side of gRPC.
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
firn_part(rpc
  SOURCES descriptor_budget.cc event_loop.cc field_count.cc http2_session.cc listener.cc
    rpc_server.cc server_call.cc socket.cc wire_format.cc
  USES support tls env base LINKS firn_messages OpenSSL::SSL PkgConfig::nghttp2 ZLIB::ZLIB)
target_compile_definitions(firn_rpc PRIVATE ZLIB_CONST)
if(FIRN_TESTS)
  firn_test(rpc_test
    SOURCES connection_mux_test.cc connection_table_test.cc descriptor_budget_test.cc
      field_count_test.cc http2_session_test.cc
    LINKS firn_rpc
    CONCURRENT *)
endif()
