// SPDX-License-Identifier: Apache-2.0
//
// Binds a socket for every address that a comma-separated list of endpoints resolves to. Sockets
// that never listen reserve their ports: a joining node must announce its peer address before it
// has the identity that it needs to listen.
#pragma once

#include <string>
#include <vector>

#include "firn/result.h"
#include "net/bound_socket.h"

namespace firn::net {

struct BoundEndpoints {
  // An address may be listed with both kinds of scheme. If it has no scheme, both are false.
  struct Socket {
    BoundSocket bound;
    bool has_tls_scheme = false;
    bool has_plaintext_scheme = false;
  };

  // Port 0 picks a free port, or means the port of the first TCP endpoint if there is an earlier
  // one. Fails like Resolve and BoundSocket::Bind.
  static Result<BoundEndpoints> Bind(const std::string& list);
  Result<void> Listen();

  std::vector<Socket> sockets;
  std::string list;     // With the actual ports.
  std::string address;  // Of the first TCP endpoint, or else of the first Unix socket.
};

}  // namespace firn::net
