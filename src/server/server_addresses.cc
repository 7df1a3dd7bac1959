// SPDX-License-Identifier: Apache-2.0
#include "server/server_addresses.h"

#include <cstddef>

namespace firn::server {

std::string WithFormerPort(const std::string& address, const std::string& bound) {
  const std::size_t colon = address.rfind(':');
  const std::size_t former = bound.rfind(':');
  if (colon == std::string::npos || former == std::string::npos || address.substr(colon) != ":0") {
    return address;
  }
  return address.substr(0, colon) + bound.substr(former);
}

std::string AdvertisedOr(const std::string& advertised, const std::string& bound) {
  return advertised.empty() ? bound : WithFormerPort(advertised, bound);
}

}  // namespace firn::server
