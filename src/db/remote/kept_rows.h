// SPDX-License-Identifier: Apache-2.0
//
// The stored rows that a transaction has fetched, so that it sends no request for them again. Its
// snapshot cannot change, so nothing here becomes stale. A row gets its check when the transaction
// visits it, whether or not it was kept. Thread-safe, because iterators may move on other threads.
//
// When the next response does not fit, all is dropped. Programs read a key again soon or never, as
// in a multi-get for each chunk of a long list, so this is nearly as good as tracking each use.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "db/read/read_mode.h"
#include "db/remote/page.h"

namespace firn::remote {

inline constexpr std::size_t kKeptRowsBytesMax = 8 << 20;

// Keyspaces are given by their numbers.
class KeptRows {
 public:
  using Value = std::optional<std::string>;  // Nullopt if the key is missing.

  // Returns whether the key's state is known, and then sets `value`.
  bool FindKey(std::uint32_t keyspace, std::string_view key, ReadMode mode, Value& value) const;
  // Keeps as many of the first keys as fit.
  void AddKeys(std::uint32_t keyspace, std::span<const std::string_view> keys,
               std::span<const Value> values, ReadMode mode);

  // Returns a page that covers the keys next to `from` in that direction, or null.
  std::shared_ptr<const Page> FindPage(std::uint32_t keyspace, Cut from, bool is_forward,
                                       bool needs_values) const;
  void AddPage(std::uint32_t keyspace, const std::shared_ptr<const Page>& page);

 private:
  struct Row {
    Value value;
    bool has_value;  // Otherwise only the key's existence is known.
  };
  // By lower bound. Pages may overlap, but none contains another, so their ends are in order too.
  using Pages = std::map<std::string, std::shared_ptr<const Page>, std::less<>>;
  struct Rows {
    std::shared_ptr<const Page> FindPage(Cut from, bool is_forward, bool needs_values) const;

    std::map<std::string, Row, std::less<>> by_key;
    Pages with_values;
    Pages without_values;
  };

  void MakeRoomFor(std::size_t bytes) FIRN_REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::map<std::uint32_t, Rows> keyspaces_ FIRN_GUARDED_BY(mutex_);
  std::size_t bytes_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn::remote
