// SPDX-License-Identifier: Apache-2.0
//
// A hold may delay a write, but not until the key that the write would renew has expired
// (docs/internals/invariants.md I-E28 and I-R48). So whatever waits for a hold has the keys that it
// renews looked up, and stops waiting shortly before the first of them expires. That happens when
// the wait begins, and then at intervals, because others may write those keys meanwhile.
//
// The stored expiry decides, and not the lifetime in the write. A write without a lifetime also
// keeps its key alive, and a busy key with a long lifetime must not starve transactions.
//
// No hold can protect a body that outlasts such a wait. Either the renewal passes, or the key dies.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/read/read_trace.h"
#include "db/version/local_read_scope.h"
#include "firn/result.h"
#include "format/expiry.h"
#include "wal/operations.h"

namespace firn {

inline constexpr std::chrono::milliseconds kExpiryCheckInterval{50};

// Returns when a wait ends. The margin lets the write get its place in the log. It is a share of
// the life that was left, because a fixed one would let the writers of a short-lived key pass every
// hold at once.
constexpr std::chrono::nanoseconds EndOfWait(std::chrono::nanoseconds began,
                                             std::chrono::nanoseconds expires) {
  constexpr std::chrono::nanoseconds kMarginMin = std::chrono::milliseconds(50);
  constexpr std::chrono::nanoseconds kMarginMax = std::chrono::milliseconds(500);
  return expires - std::clamp((expires - began) / 4, kMarginMin, kMarginMax);
}

// Finds the keys whose life a sequence of writes can extend. A put can. A delete cannot, and a
// merge keeps the stored expiry, unless the value may have been deleted before it.
class RenewalFinder {
 public:
  void Note(Kind kind, std::string_view key) {
    if (kind == Kind::kRangeDelete) {
      has_deleted_range_ = true;
    } else if (kind == Kind::kDelete) {
      deleted_.emplace(key);
    } else if (kind == Kind::kPut || kind == Kind::kPutWithExpiry || has_deleted_range_ ||
               deleted_.contains(key)) {
      keys.emplace_back(key);
    }
  }

  std::vector<std::string> keys;

 private:
  std::set<std::string, std::less<>> deleted_;
  bool has_deleted_range_ = false;
};

inline std::vector<std::string> KeysRenewedBy(std::string_view operations) {
  RenewalFinder finder;
  static_cast<void>(VisitOperations(operations, [&finder](const BatchOperation& operation) {
    finder.Note(operation.kind, operation.key);
    return Result<void>();
  }));
  return std::move(finder.keys);
}

// Returns the life that is left to the first of `keys` to expire, but at most a day.
//
// A key that cannot be read without the archive does not count. A download would delay all who wait
// behind it, and counting the key would let any batch with a cold key pass every hold.
inline std::chrono::milliseconds ShortestLifeOf(
    std::span<const std::string> keys, UnixTime now,
    const std::function<Result<TracedRead>(std::string_view)>& get) {
  const LocalReadScope local;
  std::chrono::milliseconds life = std::chrono::hours(24);
  for (const std::string& key : keys) {
    if (const Result<TracedRead> read = get(key);
        read && read->value && read->trace.expires != UnixTime{0}) {
      life = std::min(life, read->trace.expires - now);
    }
  }
  return life;
}

}  // namespace firn
