// SPDX-License-Identifier: Apache-2.0
//
// Finds watchers by key. Single keys and prefixes, by far the most common, use hash tables, with
// one lookup per watched prefix length. Other ranges are in a search tree.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "etcd/watched_ranges.h"
#include "etcd/watcher.h"

namespace firn::etcd {

class WatcherIndex {
 public:
  // A watcher may be in only one index at a time.
  void Add(WatcherPointer watcher);
  void Remove(const Watcher& watcher);
  // Drops watchers marked `is_removed`.
  void DropRemoved();

  // The pointers are valid until the index changes.
  std::vector<Watcher*> Find(std::string_view key) const;
  std::vector<Watcher*> All() const;

  bool empty() const { return size_ == 0; }

 private:
  struct Hash {
    using is_transparent = void;
    std::size_t operator()(std::string_view text) const {
      return std::hash<std::string_view>()(text);
    }
  };
  using Watchers = std::vector<WatcherPointer>;
  using ByText = std::unordered_map<std::string, Watchers, Hash, std::equal_to<>>;

  Watchers& GroupOf(const WatchRequest& request);

  std::size_t size_ = 0;
  ByText by_key_;
  std::map<std::size_t, ByText> by_prefix_;  // By prefix length.
  WatchedRanges by_range_;
};

}  // namespace firn::etcd
