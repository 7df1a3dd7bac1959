# SPDX-License-Identifier: Apache-2.0
find_package(nlohmann_json REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(prometheus REQUIRED IMPORTED_TARGET prometheus-cpp-core)

add_subdirectory(llhttp)

firn_part(http
  SOURCES http_message.cc http_server.cc node_pages.cc node_report.cc
  USES rpc peer support tls replica env base
  LINKS llhttp nlohmann_json::nlohmann_json PkgConfig::prometheus)
firn_literal(node_page.html node_pages.cc)
if(FIRN_TESTS)
  firn_test(http_test
    SOURCES http_server_test.cc http_tls_test.cc node_pages_test.cc request_parser_test.cc
    slowness_test.cc
    LINKS firn_http
    CONCURRENT *)
endif()
