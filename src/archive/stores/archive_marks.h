// SPDX-License-Identifier: Apache-2.0
//
// What the archive and its encryption, which is outside libfirn, know about each other.
#pragma once

#include <string>
#include <string_view>

#include "base/backup_magic.h"
#include "firn/object_store.h"

namespace firn {

// A writer puts this object in each proof. An encrypted store then also checks its key objects.
inline constexpr std::string_view kArchiveMarkerObject = "FIRN-ARCHIVE";

inline constexpr std::string_view kKeyIsNeeded =
    "is encrypted, but no key was given: pass --archive-key-file, or in a program the archive's "
    "key";

// Starts the Url() of a store that encrypts. Unlike a type, it shows through a program's wrappers.
inline constexpr std::string_view kEncryptedUrlPrefix = "encrypted:";

inline bool Encrypts(const ObjectStore& store) {
  return store.Url().starts_with(kEncryptedUrlPrefix);
}

// Where the objects are, with or without a key.
inline std::string LocationOf(const ObjectStore& store) {
  return store.Url().substr(Encrypts(store) ? kEncryptedUrlPrefix.size() : 0);
}

}  // namespace firn
