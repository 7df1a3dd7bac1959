// SPDX-License-Identifier: Apache-2.0
//
// Keeps a member whose key was forgotten from uploading the cluster's data in plaintext.
#pragma once

#include <memory>
#include <string>

#include "firn/object_store.h"
#include "replica/node/node_directory.h"

namespace firn::server {

// Returns `folder`, whose puts fail with kInvalidArgument if the node in `directory` has had a key,
// if it is encrypted, or if it is empty and another member's folder in `shared` is encrypted. It
// checks the folders until one put is allowed.
std::shared_ptr<ObjectStore> GuardKeylessFolder(std::shared_ptr<ObjectStore> folder,
                                                std::shared_ptr<ObjectStore> shared,
                                                const std::string& directory);

// Marks the node's directory if it has a key, or if a restore has marked its store, which a
// snapshot may replace.
Result<void> KeepEncryptionMark(const NodeSetup& setup, bool has_key);

}  // namespace firn::server
