// SPDX-License-Identifier: Apache-2.0
//
// An item of a list of addresses to listen on or to advertise: "host:port", or a URL with one of
// etcd's schemes http, https, unix and unixs. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace firn::net {

struct Endpoint {
  enum class Security : std::uint8_t { kUnspecified, kPlaintext, kTls };

  std::string address;  // "host:port", or "unix://PATH" for a Unix socket.
  Security security = Security::kUnspecified;

  bool is_tls() const { return security == Security::kTls; }
  bool is_plaintext() const { return security == Security::kPlaintext; }
};

// Separates the scheme, and does not validate the rest.
Endpoint ParseEndpoint(std::string_view text);
// Whether any item of the comma-separated list is an https or unixs URL.
bool HasTlsEndpoint(std::string_view list);

// Returns nullopt unless the address is that of a Unix socket.
std::optional<std::string_view> UnixPathOf(std::string_view address);
// Adds the scheme: http, https, unix or unixs.
std::string UrlOfAddress(std::string_view address, bool has_tls);
// Whether the address stands for all of this machine's addresses.
bool IsWildcard(std::string_view address);
// Whether only this machine can reach the address.
bool IsLocal(std::string_view address);

// Both take an address or a URL. A Unix socket has no port, even if its path ends like one.
// Returns 0 if there is no port.
std::uint16_t PortOf(std::string_view endpoint);
// Replaces port 0, which asks for a free port.
std::string WithDefaultPort(std::string_view endpoint, std::uint16_t port);

}  // namespace firn::net
