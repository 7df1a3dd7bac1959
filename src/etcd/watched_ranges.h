// SPDX-License-Identifier: Apache-2.0
//
// Groups watchers by their range, in an AVL tree whose nodes know the last end below them. Finding
// the ranges that contain a key takes logarithmic time for each result. Not thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "etcd/rows.h"
#include "etcd/watcher.h"

namespace firn::etcd {

class WatchedRanges {
 public:
  using Group = std::vector<WatcherPointer>;
  using Visit = std::function<void(const Group&)>;

  WatchedRanges();
  ~WatchedRanges();

  // Adds the range if it is new. It must not be a single key.
  Group& GroupOf(const KeyInterval& range);
  // The range must exist.
  void Erase(const KeyInterval& range);

  // Both visit in the order of the ranges.
  void VisitContaining(std::string_view key, const Visit& visit) const;
  void VisitAll(const Visit& visit) const;

 private:
  struct Node;
  std::unique_ptr<Node> root_;
};

}  // namespace firn::etcd
