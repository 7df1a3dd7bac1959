// SPDX-License-Identifier: Apache-2.0
//
// Accepts addresses as people type or paste them: with a scheme and a trailing slash
// ("http://db1:7101/"), or surrounded by whitespace or quotes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::client {

inline constexpr std::uint16_t kDefaultPort = 7101;

struct HostAndPort {
  std::string_view host;   // An IPv6 address keeps its brackets.
  std::uint16_t port = 0;  // 0 if the text has none.
};

// Reads "host", "host:port" or "[IPv6 address]:port", for endpoints and for a cluster's URL.
std::optional<HostAndPort> SplitHostAndPort(std::string_view text);

// Returns "host:port", with an IPv6 host in brackets, or a Unix socket as gRPC writes it. Fails
// with kInvalidArgument if the text is malformed, or if its scheme requires TLS and `has_tls` is
// false.
Result<std::string> ReadEndpoint(std::string_view text, bool has_tls);

}  // namespace firn::client
