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

// Like OpenObjectStore and OpenEncryptedStore. May block while it runs a credential process.
inline Result<std::shared_ptr<ObjectStore>> OpenStore(const StoreAddress& address) {
  const std::string& url = address.url;
  if (address.key && address.key_file) {
    return Error{ErrorCode::kInvalidArgument, "pass the archive's key or its key file, not both"};
  }
#ifdef FIRN_HAS_S3
  Result<std::shared_ptr<ObjectStore>> store = OpenObjectStore(url);
  if (!store || !address.has_key()) {
    return store;
  }
  const Result<std::string> key = address.key ? *address.key : ReadArchiveKey(*address.key_file);
  return key ? OpenEncryptedStore(*store, *key) : key.error();
#else
  if (address.has_key()) {
    return Error{ErrorCode::kUnsupported,
                 "this package was built without encryption: install libssl-dev, "
                 "libcurl4-openssl-dev, libexpat1-dev and nlohmann-json3-dev and build it again"};
  }
  if (SplitAtScheme(url)) {
    return Error{ErrorCode::kUnsupported,
                 "this package was built without URLs for archives: name a directory, or install "
                 "libcurl4-openssl-dev, libexpat1-dev and nlohmann-json3-dev and build it again"};
  }
  return OpenDirectoryStore(url);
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
