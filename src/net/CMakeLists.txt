# SPDX-License-Identifier: Apache-2.0
# Event loops, sockets and connection limits, for clients and peers alike.
find_package(OpenSSL REQUIRED)
pkg_check_modules(spdlog REQUIRED IMPORTED_TARGET spdlog)
firn_part(net
  SOURCES bound_endpoints.cc bound_socket.cc client_listener.cc connection_limiter.cc
    descriptor_budget.cc endpoint.cc event_loop.cc local_callers.cc log.cc name_resolver.cc
    network_address.cc revocation_watch.cc service_records.cc socket_address.cc stream_socket.cc
    tls_acceptor.cc tls_credentials.cc
  USES tls limits env base LINKS OpenSSL::SSL PkgConfig::spdlog resolv)
if(FIRN_TESTS)
  firn_test(net_test
    SOURCES bound_endpoints_test.cc client_listener_test.cc connection_limiter_test.cc
      descriptor_budget_test.cc endpoint_test.cc event_loop_test.cc local_callers_test.cc
      name_resolver_test.cc network_address_test.cc tls_credentials_test.cc
    LINKS firn_net
    CONCURRENT *)
endif()
