// SPDX-License-Identifier: Apache-2.0
#include "client/calls/endpoint_text.h"

#include <charconv>
#include <cstddef>

#include "base/text/ascii.h"

namespace firn::client {

namespace {

// Returns 0 if the text is no port.
std::uint16_t ParsePort(std::string_view text) {
  std::uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  return error == std::errc() && end == text.data() + text.size() ? port : std::uint16_t{0};
}

bool IsHost(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) {
    text = text.substr(1, text.size() - 2);
  }
  return !text.empty() && text.find_first_of(" \t\r\n/\\@'\"[]?#,;=") == std::string_view::npos;
}

}  // namespace

std::optional<HostAndPort> SplitHostAndPort(std::string_view text) {
  const std::size_t colon = text.find(':', text.starts_with('[') ? text.find(']') : 0);
  HostAndPort address{.host = text.substr(0, colon)};
  if (colon != std::string_view::npos) {
    address.port = ParsePort(text.substr(colon + 1));
    if (address.port == 0) {
      return std::nullopt;
    }
  }
  return IsHost(address.host) ? std::optional(address) : std::nullopt;
}

Result<std::string> ReadEndpoint(std::string_view text, bool has_tls) {
  const auto invalid = [text](const std::string& what) {
    return Error{ErrorCode::kInvalidArgument, "endpoint '" + std::string(text) + "' " + what};
  };
  std::string_view address = text::Trim(text, " \t\r\n'\"");
  for (const std::string_view scheme : {"unix://", "unix:"}) {
    if (address.starts_with(scheme) && ParsePort(address.substr(address.find(':') + 1)) == 0) {
      address.remove_prefix(scheme.size());
      return std::string(address.starts_with('/') ? "unix://" : "unix:").append(address);
    }
  }
  if (const std::size_t scheme_end = address.find("://"); scheme_end != std::string_view::npos) {
    const std::string_view scheme = address.substr(0, scheme_end);
    if (scheme == "https" && !has_tls) {
      return invalid("requires TLS, but TLS is not enabled");
    }
    if (scheme != "http" && scheme != "https" && scheme != "grpc") {
      return invalid("is not host:port");
    }
    address.remove_prefix(scheme_end + 3);
  }
  while (address.ends_with('/')) {
    address.remove_suffix(1);
  }
  if (SplitHostAndPort(address).value_or(HostAndPort{}).port == 0) {
    return invalid("is not host:port");
  }
  return std::string(address);
}

}  // namespace firn::client
