// SPDX-License-Identifier: Apache-2.0
//
// Reads the flags that name nodes. No error quotes text that may hold a password or a token.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/database/cluster_url.h"
#include "firn/result.h"

namespace firn::cli {

// Whether the value of a flag such as --endpoints is meant as a cluster's URL.
bool IsClusterUrlValue(std::string_view value);

// Reads the library's URL, or a list of firn.v1 addresses, whose ports are optional.
Result<client::ClusterUrl> ReadClusterAddress(std::string_view value, bool has_tls);

// Reads a list of addresses of etcd's API.
Result<std::vector<std::string>> ReadEtcdAddresses(std::string_view value, bool has_tls);

}  // namespace firn::cli
