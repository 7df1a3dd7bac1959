// SPDX-License-Identifier: Apache-2.0
//
// Where an archive is kept (firn/archive.h): a set of named objects, each written whole. libfirn
// has a store in a directory, and libfirn_s3 one in a bucket (firn/s3.h). A program may bring its
// own.
//
// A name is a relative path of letters, digits and "-_./". An implementation is thread-safe, and
// its calls block for a bounded time. A call sees the effects of all calls that have returned.
// Errors name the object and never contain credentials:
//   kNotFound         no such object
//   kAlreadyExists    from Put with Overwrite::kNo
//   kInvalidArgument  a retry cannot help: no such bucket, or access denied
//   kCorruption       from Get, if the store itself detects damage (firn/encryption.h)
//   kIo, kNoSpace     transient. A Put or Delete that failed this way may have been applied.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "firn/language.h"
#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

struct ObjectInfo {
  std::string name{};
  std::uint64_t bytes = 0;
};

// The content for a Put, which need not fit in memory.
struct ObjectContent {
  std::uint64_t bytes = 0;
  // Fills all of `out` from `offset`. The store may read a range more than once, and from several
  // threads. An error ends the Put, which returns it. A store that waits long for an answer asks
  // for such an error with an empty `out`.
  std::function<Result<void>(std::uint64_t offset, std::span<char> out)> read{};
};

class ObjectStore {
 public:
  enum class Overwrite : std::uint8_t { kYes, kNo };
  static constexpr std::uint64_t kToEnd = UINT64_MAX;

  virtual ~ObjectStore() = default;

  // Stores an object durably and atomically: no call ever sees a part of it. Of concurrent calls
  // with kNo, at most one succeeds. After a retry, kAlreadyExists may be due to the call itself.
  virtual Result<void> Put(std::string_view name, const ObjectContent& content,
                           Overwrite overwrite) = 0;
  // Returns up to `length` bytes from `offset`: fewer, or none, only at the end of the object.
  virtual Result<std::string> Get(std::string_view name, std::uint64_t offset,
                                  std::uint64_t length) = 0;
  // Returns the first `limit` objects, in bytewise order, whose names start with `prefix` and sort
  // after `after`. Fewer means that there are no more.
  virtual Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                               std::size_t limit) = 0;
  // Succeeds if the object does not exist.
  virtual Result<void> Delete(std::string_view name) = 0;

  // Names the store in messages, such as "s3://bucket/prefix".
  virtual std::string Url() const = 0;
  // The present time since 1970 by the clock of the store's server, if a recent answer has shown
  // it. Makes no request. It lets old history be deleted soon after a reboot.
  virtual std::optional<std::chrono::milliseconds> ServerTime() const { return std::nullopt; }
};

// Returns a store in `directory`, which the first Put creates. It may be on a network file system,
// which needs hard links. Unfinished objects are in its folder "~drafts", where the next writer
// deletes them. Do not delete that folder: a writer then assumes that the file system is unmounted.
Result<std::shared_ptr<ObjectStore>> OpenDirectoryStore(const std::string& directory);

}  // namespace firn
#pragma GCC visibility pop
