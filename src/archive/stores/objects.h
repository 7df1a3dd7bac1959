// SPDX-License-Identifier: Apache-2.0
//
// Helpers for the users and the implementations of ObjectStore.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "firn/object_store.h"
#include "firn/result.h"

namespace firn {

// `bytes` must outlive the result.
inline ObjectContent ContentOf(std::string_view bytes) {
  return {bytes.size(), [bytes](std::uint64_t offset, std::span<char> out) {
            bytes.copy(out.data(), out.size(), offset);
            return Result<void>();
          }};
}

inline Result<void> PutBytes(ObjectStore& store, std::string_view name, std::string_view bytes,
                             ObjectStore::Overwrite overwrite = ObjectStore::Overwrite::kYes) {
  return store.Put(name, ContentOf(bytes), overwrite);
}

inline Result<std::string> GetAll(ObjectStore& store, std::string_view name) {
  return store.Get(name, 0, ObjectStore::kToEnd);
}

inline Result<std::vector<ObjectInfo>> ListAll(ObjectStore& store, std::string_view prefix,
                                               std::string_view after = {}) {
  return store.List(prefix, after, SIZE_MAX);
}

// Whether `name` is a relative path of letters, digits and "-_./", without empty parts, "." or
// "..". Stores do not list other names, because they could not read them.
inline bool IsObjectName(std::string_view name) {
  constexpr std::string_view kAllowed =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./";
  const std::string path = "/" + std::string(name) + "/";
  return name.find_first_not_of(kAllowed) == name.npos && path.find("//") == path.npos &&
         path.find("/./") == path.npos && path.find("/../") == path.npos;
}

inline Result<void> CheckObjectName(const ObjectStore& store, std::string_view name) {
  if (IsObjectName(name)) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               store.Url() + ": invalid object name \"" + std::string(name) +
                   R"(": use a relative path of letters, digits and "-_./")"};
}

}  // namespace firn
