// SPDX-License-Identifier: Apache-2.0
//
// Opens an object store for the Python and Node.js packages, which may be built without libcurl.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "env/url.h"
#include "firn/encryption.h"
#include "firn/object_store.h"
#include "firn/open_options.h"
#include "firn/s3.h"

namespace firn {

struct StoreAddress {
  bool has_key() const { return key || key_file; }

  std::string url{};
  std::optional<std::string> key{};
  std::optional<std::string> key_file{};
};

// Requires address.has_key().
inline Result<std::string> KeyOf(const StoreAddress& address) {
  if (address.key && address.key_file) {
    return Error{ErrorCode::kInvalidArgument, "pass the archive's key or its key file, not both"};
  }
#ifdef FIRN_HAS_S3
  return address.key_file ? ReadArchiveKey(*address.key_file) : address.key.value_or("");
#else
  return Error{ErrorCode::kUnsupported,
               "this package was built without encryption: install libssl-dev, "
               "libcurl4-openssl-dev, libexpat1-dev and nlohmann-json3-dev and build it again"};
#endif
}

// Like OpenObjectStore and OpenEncryptedStore. May block while it runs a credential process.
inline Result<std::shared_ptr<ObjectStore>> OpenStore(const StoreAddress& address) {
  const std::string& url = address.url;
  const Result<std::string> key = address.has_key() ? KeyOf(address) : std::string();
  if (!key) {
    return key.error();
  }
#ifdef FIRN_HAS_S3
  const Result<std::shared_ptr<ObjectStore>> store = OpenObjectStore(url);
  return store && address.has_key() ? OpenEncryptedStore(*store, *key) : store;
#else
  if (SplitAtScheme(url)) {
    return Error{ErrorCode::kUnsupported,
                 "this package was built without URLs for archives: name a directory, or install "
                 "libcurl4-openssl-dev, libexpat1-dev and nlohmann-json3-dev and build it again"};
  }
  return OpenDirectoryStore(url);
#endif
}

// Like RotateArchiveKey. Both addresses have a key, and the same URL.
inline Result<void> RotateStoreKey(const StoreAddress& from,
                                   [[maybe_unused]] const StoreAddress& to,
                                   [[maybe_unused]] OldKey old) {
  const Result<std::string> old_key = KeyOf(from);
#ifdef FIRN_HAS_S3
  const Result<std::string> new_key = KeyOf(to);
  if (!old_key || !new_key) {
    return old_key ? new_key.error() : old_key.error();
  }
  const Result<std::shared_ptr<ObjectStore>> store = OpenObjectStore(from.url);
  return store ? RotateArchiveKey(*store, *old_key, *new_key, old) : store.error();
#else
  return old_key.error();
#endif
}

// Opens a database with an archive.
inline Result<Database> OpenArchived(const std::string& directory, OpenOptions options,
                                     const StoreAddress& address) {
  Result<std::shared_ptr<ObjectStore>> store = OpenStore(address);
  if (!store) {
    return std::move(store).error();
  }
  return options.SetArchiveStore(*store).Open(directory);
}

}  // namespace firn
