// SPDX-License-Identifier: Apache-2.0
//
// Finds libfirn_client, which libfirn does not link.
#pragma once

#include <memory>
#include <string_view>

#include "db/remote/connection.h"

namespace firn::remote {

// Returns kUnsupported if the program lacks that library.
Result<std::shared_ptr<Connection>> Connect(std::string_view url, const ConnectOptions& options);

}  // namespace firn::remote
