// SPDX-License-Identifier: Apache-2.0
//
// What was written since a moment, in order: for copies, indexes and caches elsewhere. The database
// keeps it for as long as Options::keep_changes_for says.
//
//   firn::ChangeStream changes = database.ChangesSince(last_seen).value();
//   while (const auto change = changes.Next().value()) {
//     …                                  // change->entry: a put, a delete, …
//     last_seen = change->sequence;      // To go on from, in this process or another.
//   }                                    // No more for now: ask again later.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "firn/result.h"
#include "firn/write_batch.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class ChangeReader;
}  // namespace internal

struct Change {
  std::uint64_t sequence = 0;  // Of this operation; they ascend, with gaps.
  BatchEntry entry{};          // Holds until the next call. A dropped keyspace is a range delete.
  bool ends_batch = false;  // What came before it since the last one took effect together with it.
};

// Not thread-safe.
class ChangeStream {
 public:
  explicit ChangeStream(std::unique_ptr<internal::ChangeReader> implementation);
  ChangeStream(ChangeStream&&) noexcept;
  ChangeStream& operator=(ChangeStream&&) noexcept;
  ~ChangeStream();

  // Nothing when there is none yet. kNotFound when some since then are no longer kept, or were not
  // kept at all, or when the follower has seen writes that a restore or a power loss took back. It
  // then has to copy all keys again.
  Result<std::optional<Change>> Next();

 private:
  std::unique_ptr<internal::ChangeReader> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
