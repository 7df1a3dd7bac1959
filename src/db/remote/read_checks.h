// SPDX-License-Identifier: Apache-2.0
//
// What a transaction has read from one keyspace: disjoint ranges, each with its number of stored
// rows (decision 45). Reading a row again adds nothing to the commit. Thread-safe, like OwnWrites.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "db/remote/connection.h"

namespace firn::remote {

class ReadChecks {
 public:
  // Records that [lower, upper) has no stored row but `row`, if that is set.
  void AddRange(std::string_view lower, std::optional<std::string_view> upper,
                std::optional<std::string_view> row);
  void AddKey(std::string_view key, bool is_stored);

  // The checks refer to this object, so it ignores later reads.
  void Finish(const KeyspaceId& keyspace, std::vector<Check>& checks);

 private:
  struct Range {
    std::optional<std::string> upper;
    std::uint64_t rows = 0;
    bool is_key = false;  // A member checks a key faster than a range.
  };
  Range& Join(std::string_view lower, std::optional<std::string_view> upper,
              std::optional<std::string_view> row) FIRN_REQUIRES(mutex_);

  Mutex mutex_;
  // By lower bound. None adjoins another.
  std::map<std::string, Range, std::less<>> ranges_ FIRN_GUARDED_BY(mutex_);
  bool is_finished_ FIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace firn::remote
