# SPDX-License-Identifier: Apache-2.0
# The client side of gRPC.
firn_part(client_http2
  SOURCES advice.cc channel.cc channel_pool.cc client_session.cc dialer.cc exchange.cc host_check.cc
    http2_transport.cc poll_loop.cc poller.cc response_parser.cc target.cc tls_config.cc
    tls_session.cc
  USES client_calls env base LINKS PkgConfig::nghttp2 PkgConfig::ssl PkgConfig::crypto)
