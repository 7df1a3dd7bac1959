// SPDX-License-Identifier: Apache-2.0
//
// Keeps a member whose key was forgotten from uploading the cluster's data in plaintext.
#pragma once

#include <memory>

#include "firn/object_store.h"

namespace firn::server {

// Returns `folder`, whose puts fail with kInvalidArgument if it is encrypted, or if it is empty and
// another member's folder in `shared` is encrypted. It checks until one put is allowed.
std::shared_ptr<ObjectStore> GuardKeylessFolder(std::shared_ptr<ObjectStore> folder,
                                                std::shared_ptr<ObjectStore> shared);

}  // namespace firn::server
