// SPDX-License-Identifier: Apache-2.0
//
// What the archive and the stores outside libfirn know about each other.
#pragma once

#include <string>
#include <string_view>

#include "base/backup_magic.h"
#include "firn/object_store.h"

namespace firn {

// A writer puts this object at each open and every hour. An encrypted store then also checks its
// key objects.
inline constexpr std::string_view kArchiveMarkerObject = "FIRN-ARCHIVE";

// No such object exists. An encrypted store answers a get from memory, with the id of each data key
// that it has loaded on a line of its own.
inline constexpr std::string_view kDataKeyIdsObject = "FIRN-KEYS/ids";

// An object is offline if it exists but cannot be read now, as in Glacier. ObjectInfo has no field
// for that, and cannot grow. So in these listings, a bucket reports 0 bytes for an object of such a
// storage class. It may still have a readable copy, which only a get shows.
inline bool MarksOfflineObjects(std::string_view prefix) {
  const std::string path = "/" + std::string(prefix);
  return path.ends_with("/tables/") || path.ends_with("/log/");
}

// Whether a get has failed because this object or its data key is offline.
inline bool IsOffline(std::string_view name, const Error& error) {
  return error.context.contains("InvalidObjectState") && error.context.contains(name);
}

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
