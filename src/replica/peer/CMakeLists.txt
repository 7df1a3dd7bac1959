# SPDX-License-Identifier: Apache-2.0
# The wire between nodes. Asio is Debian's libasio-dev, without Boost; nobody outside sees it.
find_package(OpenSSL REQUIRED)
firn_part(peer
  SOURCES asio.cc incoming.cc outgoing.cc peer_queues.cc peer_transport.cc stream.cc wire.cc
  USES support tls replica env base LINKS OpenSSL::SSL)
# Asio takes aligned_alloc where a standard header happens to be included before its own, so that one
# file would free what another allocated in a different way: nowhere, then. Its fences are for
# contexts that several threads run, and ThreadSanitizer knows none.
target_compile_definitions(firn_peer PUBLIC
  ASIO_STANDALONE ASIO_NO_DEPRECATED ASIO_SEPARATE_COMPILATION
  ASIO_DISABLE_STD_ALIGNED_ALLOC ASIO_DISABLE_FENCED_BLOCK)
if(FIRN_TESTS)
  firn_test(peer_test
    SOURCES frame_test.cc handshake_test.cc network_address_test.cc peer_hostile_test.cc
    peer_move_test.cc peer_protocol_test.cc peer_queues_test.cc peer_replica_test.cc
    peer_tls_test.cc peer_transport_test.cc
    LINKS firn_peer
    CONCURRENT *)
endif()
