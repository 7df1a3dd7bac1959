// SPDX-License-Identifier: Apache-2.0
#include "client/calls/endpoint_text.h"

#include <charconv>
#include <cstddef>

#include "base/text/ascii.h"

namespace firn::client {

namespace {

bool IsPort(std::string_view text) {
  unsigned port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  return error == std::errc() && end == text.data() + text.size() && port > 0 && port <= 65'535;
}

bool IsHost(std::string_view text) {
  if (text.starts_with('[') && text.ends_with(']')) {
    text = text.substr(1, text.size() - 2);
  } else if (text.find(':') != std::string_view::npos) {
    return false;
  }
  return !text.empty() && text.find_first_of(" \t\r\n/\\@'\"[]?#,;=") == std::string_view::npos;
}

}  // namespace

Result<std::string> ReadEndpoint(std::string_view text, bool has_tls) {
  const auto invalid = [text](const std::string& what) {
    return Error{ErrorCode::kInvalidArgument, "endpoint '" + std::string(text) + "' " + what};
  };
  std::string_view address = text::Trim(text, " \t\r\n'\"");
  for (const std::string_view scheme : {"unix://", "unix:"}) {
    if (address.starts_with(scheme) && !IsPort(address.substr(address.find(':') + 1))) {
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
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || !IsHost(address.substr(0, colon)) ||
      !IsPort(address.substr(colon + 1))) {
    return invalid("is not host:port");
  }
  return std::string(address);
}

}  // namespace firn::client
