// SPDX-License-Identifier: Apache-2.0
//
// A transaction's writes to one keyspace, as its reads see them. Writes are numbered from 1, and an
// iterator sees those up to the count at its creation. Thread-safe, because it may move on another
// thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <forward_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "db/read/read_mode.h"
#include "db/remote/page_window.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn::remote {

class OwnWrites {
 public:
  // What the writes do to one key.
  struct Effect {
    bool is_none() const { return !replaces && operands.empty(); }
    // Replaces the stored value with the one that the transaction sees. An add fails as it would
    // in the commit, unless only keys are read.
    Result<void> ApplyTo(std::string_view key, std::optional<std::string>& value,
                         ReadMode mode) const;

    bool replaces = false;                     // The stored value does not matter.
    std::optional<std::string_view> base{};    // What replaces it.
    std::vector<std::string_view> operands{};  // Newest first.
    // Of a value that the writes create. Unset: the keyspace's.
    std::optional<std::chrono::milliseconds> lifetime{};
  };

  // Returns a copy of the operations that lives as long as this object.
  std::string_view Keep(std::string_view operations);
  // Takes operations from Keep. None is a put with an expiry.
  Result<void> Add(std::string_view operations, std::optional<std::chrono::milliseconds> lifetime);

  std::size_t count() const;
  Effect EffectOn(std::string_view key, std::size_t count) const;
  // Returns the nearest key that any write names.
  std::optional<std::string_view> FindKey(Cut from, bool is_forward) const;
  // Returns the first cut from this one beyond which no range delete hides the stored rows.
  Cut SkipDeleted(Cut from, bool is_forward, std::size_t count) const;

 private:
  struct Write {
    std::size_t number;
    BatchOperation operation;
    std::optional<std::chrono::milliseconds> lifetime;
  };

  mutable Mutex mutex_;
  std::forward_list<std::string> kept_ FIRN_GUARDED_BY(mutex_);
  std::map<std::string_view, std::vector<Write>> by_key_ FIRN_GUARDED_BY(mutex_);
  std::vector<Write> range_deletes_ FIRN_GUARDED_BY(mutex_);
  std::size_t count_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn::remote
