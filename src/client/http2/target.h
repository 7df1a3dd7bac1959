// SPDX-License-Identifier: Apache-2.0
//
// Turns an endpoint into socket addresses. Thread-safe.
#pragma once

#include <sys/socket.h>

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::client::http2 {

struct Address {
  sockaddr_storage storage{};
  socklen_t size = 0;
};

struct Target {
  std::string authority{};  // For HTTP/2.
  std::string host{};       // Without brackets. "localhost" for a Unix socket.
  std::string port{};
  std::vector<Address> addresses{};  // Empty if the host is a name.
  std::size_t first_address = 0;  // Which of a name's addresses to try first, modulo their number.
};

// Accepts what ReadEndpoint does. Never blocks.
Result<Target> ParseTarget(std::string_view endpoint);

// Returns at least one address. May block for long.
using Resolver = std::function<Result<std::vector<Address>>(const Target&)>;
Result<std::vector<Address>> ResolveWithSystem(const Target& target);

}  // namespace firn::client::http2
