// SPDX-License-Identifier: Apache-2.0
#include "server/config/setting_values.h"

#include <charconv>
#include <limits>

#include "base/duration.h"
#include "base/text/byte_size.h"
#include "net/endpoint.h"
#include "net/socket_address.h"

namespace firn::server {

Error InvalidInput(std::string_view text, std::string_view wanted) {
  return {ErrorCode::kInvalidArgument, "'" + std::string(text) + "' is not " + std::string(wanted)};
}

Result<bool> ParseBoolean(std::string_view text) {
  for (const std::string_view yes : {"true", "yes", "on", "1"}) {
    if (text == yes) {
      return true;
    }
  }
  for (const std::string_view no : {"false", "no", "off", "0"}) {
    if (text == no) {
      return false;
    }
  }
  return InvalidInput(text, "true or false");
}

std::string FormatBoolean(bool on) { return on ? "true" : "false"; }

Result<std::size_t> ParseBytes(std::string_view text) {
  if (const auto bytes = text::ParseSize(text)) {
    return *bytes;
  }
  return InvalidInput(text, "a size: use a byte count or a value like 16KiB, 64MiB or 1GiB");
}

Result<std::chrono::milliseconds> ParseTime(std::string_view text) {
  if (const auto duration = ParseDuration(text == "0" ? "0s" : text)) {
    return *duration;
  }
  return InvalidInput(text, kDurationAdvice);
}

Result<std::uint64_t> ParseCount(std::string_view text, std::uint64_t max) {
  std::uint64_t count = 0;
  const char* const text_end = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), text_end, count);
  if (error != std::errc() || end != text_end || count > max) {
    return InvalidInput(text, "a number from 0 to " + std::to_string(max));
  }
  return count;
}

Result<void> CheckAddress(std::string_view text) {
  constexpr std::string_view kWanted = "an address: use host:port or [ipv6]:port";
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0) {
    return InvalidInput(text, kWanted);
  }
  const std::string_view host = text.substr(0, colon);
  const bool is_bracketed = host.front() == '[' && host.back() == ']' && host.size() > 2;
  if (!is_bracketed && host.find_first_of(":[] /") != std::string_view::npos) {
    return InvalidInput(text, kWanted);
  }
  if (!ParseCount(text.substr(colon + 1), std::numeric_limits<std::uint16_t>::max())) {
    return InvalidInput(text, kWanted);
  }
  return {};
}

Result<void> CheckEndpoint(std::string_view text) {
  const std::string address = net::ParseEndpoint(text).address;
  if (const auto path = net::UnixPathOf(address)) {
    const Result<net::SocketAddress> named = net::UnixAddressOf(*path);
    return named ? Result<void>() : named.error();
  }
  return CheckAddress(address);
}

Result<void> CheckUrl(std::string_view text) {
  const net::Endpoint endpoint = net::ParseEndpoint(text);
  if (net::UnixPathOf(endpoint.address)) {
    return CheckEndpoint(text);
  }
  if (endpoint.security == net::Endpoint::Security::kUnspecified ||
      !CheckAddress(endpoint.address)) {
    return InvalidInput(text,
                        "a URL: use http://host:port or https://host:port, or unix(s)://path");
  }
  return {};
}

std::string SpellNames(std::string message,
                       const std::function<std::string(const std::string&)>& spell) {
  for (std::size_t at = 0; (at = message.find('{', at)) != std::string::npos; ++at) {
    const std::size_t end =
        message.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-", at + 1);
    if (end != std::string::npos && end > at + 1 && message[end] == '}') {
      message.replace(at, end + 1 - at, spell(message.substr(at + 1, end - at - 1)));
    }
  }
  return message;
}

}  // namespace firn::server
