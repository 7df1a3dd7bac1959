// SPDX-License-Identifier: Apache-2.0
//
// What a caller presents to prove who it is.
#pragma once

#include <string>
#include <string_view>

#include "base/rpc_code.h"
#include "net/trust.h"

namespace firn::server {

// Only the transport fills this in. The certificate name comes from the TLS session, never from
// client-supplied text. Tokens are verified by their signature.
struct Credentials {
  std::string token;             // Metadata or header `token`, or `authorization: Bearer TOKEN`.
  std::string certificate_name;  // Common name of the verified client certificate; empty: none.
  std::string address;           // Client address, without the port.
  std::string node_proof{};      // Verified by its signature (node_proof.h).
  bool is_trusted = false;       // While auth is disabled, only such a caller has access.
};

// Decides Credentials::is_trusted for a request with these headers, to the gRPC method at `path`.
bool IsTrustedRequest(net::Trust trust, const rpc::MetadataList& headers, std::string_view path);

// Either value may include the scheme (RFC 6750) or be a bare token, as etcd clients send it.
std::string TokenFrom(std::string_view token, std::string_view authorization);

}  // namespace firn::server
