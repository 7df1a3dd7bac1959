// SPDX-License-Identifier: Apache-2.0
//
// Whether and where the transport can reach a peer.
#pragma once

#include <string>

namespace firn {

struct PeerReach {
  // The peer has a verified, open connection to this node.
  bool has_incoming = false;
  std::string advertised;  // The address in its hello.
  std::string address;     // The address of the open outgoing connection, if any.
  bool has_tls = false;    // That connection uses TLS.

  bool is_connected() const { return has_incoming || !address.empty(); }
};

}  // namespace firn
