// SPDX-License-Identifier: Apache-2.0
#include "net/endpoint.h"

#include <algorithm>
#include <charconv>

#include "base/list_items.h"

namespace firn::net {

namespace {

constexpr std::string_view kUnixPrefix = "unix://";

std::string_view HostOf(std::string_view address) { return address.substr(0, address.rfind(':')); }

// Empty for a Unix socket.
std::string PortTextOf(std::string_view endpoint) {
  const std::string address = ParseEndpoint(endpoint).address;
  const std::size_t colon = address.rfind(':');
  return UnixPathOf(address) || colon == std::string::npos ? "" : address.substr(colon + 1);
}

}  // namespace

Endpoint ParseEndpoint(std::string_view text) {
  using enum Endpoint::Security;
  const std::string_view scheme = text.substr(0, text.find(":/"));
  std::string_view rest = text.substr(std::min(text.size(), scheme.size() + 1));
  const bool has_authority = rest.starts_with("//");
  rest.remove_prefix(has_authority ? 2 : 0);
  if (scheme.size() < text.size() && (scheme == "unix" || scheme == "unixs")) {
    return {std::string(kUnixPrefix).append(rest), scheme == "unix" ? kPlaintext : kTls};
  }
  if (has_authority && (scheme == "http" || scheme == "https")) {
    return {std::string(rest), scheme == "http" ? kPlaintext : kTls};
  }
  return {std::string(text), kUnspecified};
}

bool HasTlsEndpoint(std::string_view list) {
  return std::ranges::any_of(ListItems(list), &Endpoint::is_tls, ParseEndpoint);
}

std::optional<std::string_view> UnixPathOf(std::string_view address) {
  return address.starts_with(kUnixPrefix) ? std::optional(address.substr(kUnixPrefix.size()))
                                          : std::nullopt;
}

std::string UrlOfAddress(std::string_view address, bool has_tls) {
  const auto path = UnixPathOf(address);
  return std::string(path ? "unix" : "http") + (has_tls ? "s://" : "://") +
         std::string(path.value_or(address));
}

bool IsWildcard(std::string_view address) {
  const std::string_view host = HostOf(address);
  return host == "0.0.0.0" || host == "[::]" || host == "*";
}

bool IsLocal(std::string_view address) {
  const std::string_view host = HostOf(address);
  return UnixPathOf(address) || host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos);
}

std::uint16_t PortOf(std::string_view endpoint) {
  const std::string text = PortTextOf(endpoint);
  std::uint16_t port = 0;
  std::from_chars(text.data(), text.data() + text.size(), port);
  return port;
}

std::string WithDefaultPort(std::string_view endpoint, std::uint16_t port) {
  return PortTextOf(endpoint) == "0"
             ? std::string(endpoint.substr(0, endpoint.size() - 1)) + std::to_string(port)
             : std::string(endpoint);
}

}  // namespace firn::net
