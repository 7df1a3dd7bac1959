// SPDX-License-Identifier: Apache-2.0
//
// The addresses of a node, as bound or as advertised.
#pragma once

#include <string>

namespace firn::cluster {

struct ServerAddresses {
  std::string client;
  std::string peer;
  std::string http;  // Empty if disabled.
  std::string etcd;  // Empty if disabled.
};

// If `address` has port 0, substitutes the port of `bound`.
std::string WithFormerPort(const std::string& address, const std::string& bound);
// Returns `advertised` if set, otherwise `bound`.
std::string AdvertisedOr(const std::string& advertised, const std::string& bound);

}  // namespace firn::cluster
