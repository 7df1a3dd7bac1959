// SPDX-License-Identifier: Apache-2.0
#include "cli/store/cluster_address.h"

#include <cstddef>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "client/calls/endpoint_text.h"
#include "env/url.h"

namespace firn::cli {
namespace {

// Shells and configuration files leave quotes around a value.
std::string_view WithoutQuotes(std::string_view value) {
  while (value.size() > 1 && value.front() == value.back() &&
         (value.front() == '"' || value.front() == '\'')) {
    value = value.substr(1, value.size() - 2);
  }
  return value;
}

// A number is no host: it is a port, or the id of a node.
std::string WithDefaultPort(std::string_view item) {
  const std::optional<client::HostAndPort> address = client::SplitHostAndPort(text::Trim(item));
  const bool lacks_port = address && address->port == 0 &&
                          address->host.find_first_not_of("0123456789") != std::string_view::npos;
  return lacks_port ? std::string(address->host) + ":" + std::to_string(client::kDefaultPort)
                    : std::string(item);
}

// Ignores empty items after the first, as from a trailing comma.
Result<std::vector<std::string>> ReadAddressList(std::string_view list, bool has_tls,
                                                 bool has_default_port) {
  std::vector<std::string> endpoints;
  for (std::size_t at = 0; at <= list.size();) {
    const std::string_view item = list.substr(at, list.find(',', at) - at);
    at += item.size() + 1;
    if (item.empty() && !endpoints.empty()) {
      continue;
    }
    Result<std::string> endpoint =
        client::ReadEndpoint(has_default_port ? WithDefaultPort(item) : std::string(item), has_tls);
    if (!endpoint && list.find_first_of("@=") != std::string_view::npos) {
      return Error{ErrorCode::kInvalidArgument,
                   "an endpoint is not host:port; credentials and parameters need a URL that "
                   "starts with firn:// or firns://, as the only value of --endpoints"};
    }
    FIRN_TRY(endpoint);
    endpoints.push_back(*std::move(endpoint));
  }
  return endpoints;
}

}  // namespace

bool IsClusterUrlValue(std::string_view value) { return HasClusterScheme(WithoutQuotes(value)); }

Result<client::ClusterUrl> ReadClusterAddress(std::string_view value, bool has_tls) {
  if (IsClusterUrlValue(value)) {
    return client::ParseClusterUrl(WithoutQuotes(value));
  }
  client::ClusterUrl url;
  FIRN_TRY_ASSIGN(url.endpoints, ReadAddressList(WithoutQuotes(value), has_tls, true));
  return url;
}

Result<std::vector<std::string>> ReadEtcdAddresses(std::string_view value, bool has_tls) {
  if (IsClusterUrlValue(value)) {
    return Error{ErrorCode::kInvalidArgument,
                 "expected the host:port of etcd's API, not a cluster's URL: pass the URL as "
                 "--endpoints, and a node will report that address"};
  }
  return ReadAddressList(WithoutQuotes(value), has_tls, false);
}

}  // namespace firn::cli
