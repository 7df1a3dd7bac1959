# SPDX-License-Identifier: Apache-2.0
# The server side of HTTP/1.1, and of plain requests over HTTP/2.
add_subdirectory(llhttp)

firn_part(http
  SOURCES cross_origin.cc http2_request.cc http_connection.cc http_server.cc request_parser.cc
    response_writer.cc
  USES rpc net tls env base
  LINKS llhttp)
if(FIRN_TESTS)
  firn_test(http_test
    SOURCES cross_origin_test.cc http_server_test.cc http_tls_test.cc request_parser_test.cc
    LINKS firn_http
    CONCURRENT *)
endif()
