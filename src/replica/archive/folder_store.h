// SPDX-License-Identifier: Apache-2.0
//
// Treats the objects below one folder of a store as a store.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "firn/object_store.h"
#include "firn/result.h"

namespace firn {

std::shared_ptr<ObjectStore> OpenFolder(std::shared_ptr<ObjectStore> store,
                                        const std::string& name);

// Returns the top-level folders that `limit` requests find. A folder takes about one request.
Result<std::vector<std::string>> ListFolders(ObjectStore& store, std::size_t limit);

}  // namespace firn
