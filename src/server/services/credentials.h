// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

namespace firn::server {

// Metadata of a call that carries a node's proof, and of an answer that gives one.
inline constexpr const char* kNodeProofMetadata = "firn-node-proof-bin";

// What the transport knows about a caller. Only the transport fills it in: a certificate name comes
// from the TLS session, never from text that the client sent. A token proves itself by its
// signature.
struct Credentials {
  std::string token;             // Metadata or header `token`, or `authorization: Bearer TOKEN`.
  std::string certificate_name;  // Common name of the verified client certificate; empty: none.
  std::string address;           // Of the client, without its port.
  std::string node_proof{};      // Of a node; proves itself by its signature (node_proof.h).
};

// `authorization` may name its scheme, as RFC 6750 has it, or be the token alone, as etcd's clients
// send it.
std::string TokenFrom(const std::string& token, const std::string& authorization);

}  // namespace firn::server
