// SPDX-License-Identifier: Apache-2.0
//
// Lets a node serve while the credentials, the key or the directory of its archive are missing.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "firn/object_store.h"
#include "firn/result.h"

namespace firn::server {

using StoreFactory = std::function<Result<std::shared_ptr<ObjectStore>>()>;

// Until `open` succeeds, each request calls it and fails with its error. `url` is the Url() of the
// store that it returns.
std::shared_ptr<ObjectStore> OpenWhenPossible(std::string url, StoreFactory open);

}  // namespace firn::server
