// SPDX-License-Identifier: Apache-2.0
//
// Records where a scan resumes: the node, the pinned snapshot and the last key. Tokens are opaque
// and sealed with a key chosen at startup, so neither a forged token nor one from an earlier run
// can reach another scan's pin.
//
// version:u8=1 node:u64le pin:u64le revision:u64le query:u64le mac:byte[16] last_key:byte[…]
//
// The top bit of `pin` says that the node serves relayed calls. Releases that do not would take
// another version for a malformed token, but they read only the node from another member's.
#pragma once

#include <openssl/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/node_id.h"

namespace firn::server {

struct PageToken {
  NodeId node;
  std::uint64_t pin = 0;
  std::uint64_t revision = 0;  // The pinned snapshot's sequence.
  std::uint64_t query = 0;     // Hash of the request fields that must not change.
  std::string last_key;        // The next page starts after this key.

  friend bool operator==(const PageToken&, const PageToken&) = default;
};

// Returns the node that the token claims as its issuer, or 0 unless that serves relayed calls.
NodeId RelayTargetOf(std::string_view token);

// Thread-safe: constant after construction.
class PageTokenSeal {
 public:
  // Gets a random key from the operating system.
  PageTokenSeal();

  std::string Seal(const PageToken& token) const;

  struct Opened {
    bool is_token = false;           // False if the bytes are malformed.
    NodeId node;                     // The claimed issuer.
    std::optional<PageToken> token;  // Empty unless this run of this node sealed it.
  };
  Opened Open(std::string_view bytes) const;

  static constexpr std::size_t kMacBytes = 16;

 private:
  using Mac = std::array<unsigned char, kMacBytes>;
  using MacContext = std::unique_ptr<EVP_MAC_CTX, void (*)(EVP_MAC_CTX*)>;

  Mac MacOf(std::string_view head, std::string_view last_key) const;

  // Each MAC starts from a copy, because looking up the algorithm costs more than running it.
  MacContext keyed_;
};

}  // namespace firn::server
