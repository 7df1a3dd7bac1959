// SPDX-License-Identifier: Apache-2.0
//
// The store of firn/encryption.h.
#pragma once

#include <memory>

#include "archive/encryption/cipher.h"
#include "archive/encryption/key.h"
#include "firn/object_store.h"

namespace firn::encryption {

// Returns `store` itself if there is no key.
std::shared_ptr<ObjectStore> WithKey(std::shared_ptr<ObjectStore> store, const OptionalKey& key,
                                     const RandomSource& random = SecureRandom);

}  // namespace firn::encryption
