# SPDX-License-Identifier: Apache-2.0
find_package(OpenSSL REQUIRED)
firn_part(connections
  SOURCES client_listener.cc connection_table.cc event_loop.cc port_reservation.cc
    protocol_sorter.cc server_tls.cc socket_address.cc stream_socket.cc
  USES support tls io base LINKS OpenSSL::SSL)
if(FIRN_TESTS)
  firn_test(connections_test
    SOURCES connection_flood_test.cc connection_table_test.cc protocol_sorter_test.cc
    LINKS firn_connections firn_server
    CONCURRENT *)
endif()
