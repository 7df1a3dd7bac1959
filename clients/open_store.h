// SPDX-License-Identifier: Apache-2.0
//
// Opens an object store for the Python and Node.js packages, which may be built without libcurl.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "firn/object_store.h"
#include "firn/open_options.h"
#include "firn/s3.h"

namespace firn {

// Like OpenObjectStore. May block while it runs a credential process.
inline Result<std::shared_ptr<ObjectStore>> OpenStore(const std::string& url) {
#ifdef FIRN_HAS_S3
  return OpenObjectStore(url);
#else
  if (url.find("://") != std::string::npos) {
    return Error{ErrorCode::kUnsupported,
                 "this package was built without URLs for archives: name a directory, or install "
                 "libcurl4-openssl-dev, libexpat1-dev and nlohmann-json3-dev and build it again"};
  }
  return OpenDirectoryStore(url);
#endif
}

// Opens a database with an archive, whose store `url` names.
inline Result<Database> OpenArchived(const std::string& directory, OpenOptions options,
                                     const std::string& url) {
  Result<std::shared_ptr<ObjectStore>> store = OpenStore(url);
  if (!store) {
    return std::move(store).error();
  }
  return options.SetArchiveStore(*store).Open(directory);
}

}  // namespace firn
