# SPDX-License-Identifier: Apache-2.0
# The peer transport. Uses standalone Asio (Debian's libasio-dev), hidden from other parts.
find_package(OpenSSL REQUIRED)
find_path(ASIO_HEADERS asio.hpp REQUIRED)
firn_part(peer
  SOURCES asio.cc frame.cc frame_writer.cc handshake.cc incoming_connection.cc
    outgoing_connection.cc peer_acceptor.cc peer_call.cc peer_link.cc peer_queues.cc
    peer_statistics.cc peer_stream.cc peer_tls.cc peer_transport.cc send_queue.cc
  USES replica_types net tls env raft base LINKS OpenSSL::SSL)
target_include_directories(firn_peer SYSTEM PUBLIC ${ASIO_HEADERS})
# Asio uses aligned_alloc depending on include order, which would mismatch allocation and release
# across files, so it is disabled. Its fences matter only for multithreaded contexts, and
# ThreadSanitizer does not support them.
target_compile_definitions(firn_peer PUBLIC
  ASIO_STANDALONE ASIO_NO_DEPRECATED ASIO_SEPARATE_COMPILATION
  ASIO_DISABLE_STD_ALIGNED_ALLOC ASIO_DISABLE_FENCED_BLOCK)
if(FIRN_TESTS)
  firn_test(peer_test
    SOURCES frame_test.cc handshake_test.cc peer_hostile_test.cc peer_link_test.cc
      peer_move_test.cc peer_protocol_test.cc peer_queues_test.cc peer_replica_test.cc
      peer_tls_test.cc peer_transport_test.cc send_queue_test.cc
    LINKS firn_peer firn_replica
    CONCURRENT *)
endif()
