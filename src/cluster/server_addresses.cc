// SPDX-License-Identifier: Apache-2.0
#include "cluster/server_addresses.h"

#include "net/endpoint.h"

namespace firn::cluster {

std::string WithFormerPort(const std::string& address, const std::string& bound) {
  return net::WithDefaultPort(address, net::PortOf(bound));
}

std::string AdvertisedOr(const std::string& advertised, const std::string& bound) {
  return advertised.empty() ? bound : WithFormerPort(advertised, bound);
}

}  // namespace firn::cluster
