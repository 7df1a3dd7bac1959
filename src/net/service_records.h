// SPDX-License-Identifier: Apache-2.0
//
// Looks up DNS SRV records (RFC 2782) with the system's resolver. Blocks. Thread-safe.
#pragma once

#include <string>
#include <vector>

#include "firn/result.h"
#include "net/network_address.h"

namespace firn::net {

// Returns at least one target of a name such as "_etcd-server._tcp.example.org", in lower case and
// without the trailing dot. kNotFound if it has none, kIo if no name server answers properly.
Result<std::vector<NetworkAddress>> LookUpService(const std::string& name);

}  // namespace firn::net
