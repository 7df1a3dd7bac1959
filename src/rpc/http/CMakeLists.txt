# SPDX-License-Identifier: Apache-2.0
# The server side of HTTP/1.1.
add_subdirectory(llhttp)

firn_part(http
  SOURCES http_message.cc http_server.cc
  USES rpc net tls env base
  LINKS llhttp)
if(FIRN_TESTS)
  firn_test(http_test
    SOURCES http_server_test.cc http_tls_test.cc request_parser_test.cc
    LINKS firn_http firn_peer
    CONCURRENT *)
endif()
