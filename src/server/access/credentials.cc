// SPDX-License-Identifier: Apache-2.0

#include "server/access/credentials.h"

#include <algorithm>

#include "base/text/ascii.h"

namespace firn::server {

bool IsTrustedRequest(net::Trust trust, const rpc::MetadataList& headers, std::string_view path) {
  // A proxy proves who the proxy is, and may serve anybody.
  const auto names_other_client = [](const auto& header) {
    const std::string_view name = header.first;
    return name == "forwarded" || name == "x-forwarded-for" || name == "x-real-ip";
  };
  switch (trust) {
    case net::Trust::kGranted: return true;
    case net::Trust::kProven: return std::ranges::none_of(headers, names_other_client);
    // Proxies usually connect to such an address, and not all of them say so. But a node may have
    // no other, so its owner must be able to create the users there.
    case net::Trust::kOwnMachine:
      return path.starts_with("/etcdserverpb.Auth/") &&
             std::ranges::none_of(headers, names_other_client);
    case net::Trust::kNone: break;
  }
  return false;
}

std::string TokenFrom(std::string_view token, std::string_view authorization) {
  constexpr std::string_view kBearer = "bearer ";
  const std::string_view given = token.empty() ? authorization : token;
  const bool has_scheme = given.size() > kBearer.size() &&
                          text::EqualsIgnoringCase(given.substr(0, kBearer.size()), kBearer);
  return std::string(has_scheme ? given.substr(kBearer.size()) : given);
}

}  // namespace firn::server
