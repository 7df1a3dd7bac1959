// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/cross_origin.h"

#include <cstddef>
#include <string_view>

#include "base/text/ascii.h"

namespace firn::rpc {

namespace {

std::string_view WithoutPort(std::string_view host, std::string_view port) {
  return host.ends_with(port) ? host.substr(0, host.size() - port.size()) : host;
}

// Either side may omit the default port of the origin's scheme.
bool IsSameHost(std::string_view origin, std::string_view host) {
  const std::size_t scheme = origin.find("://");
  if (scheme == std::string_view::npos || host.empty()) {
    return false;
  }
  const std::string_view port = origin.starts_with("https:") ? ":443" : ":80";
  return text::EqualsIgnoringCase(WithoutPort(origin.substr(scheme + 3), port),
                                  WithoutPort(host, port));
}

}  // namespace

bool IsFromAnotherOrigin(const HttpRequest& request) {
  const std::string_view origin = request.Header("origin");
  return request.Header("sec-fetch-site") == "cross-site" ||
         (!origin.empty() && !IsSameHost(origin, request.Header("host")));
}

}  // namespace firn::rpc
