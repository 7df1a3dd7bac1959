// SPDX-License-Identifier: Apache-2.0
//
// Values with ranges of keys, which may overlap. Finding those that overlap another range takes
// logarithmic time for each. It is a treap by lower bound, whose nodes know the highest upper bound
// below them. Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "base/random.h"
#include "replica/types/span.h"

namespace firn::server {

template <typename Value>
class RangeIndex {
 public:
  bool empty() const { return root_ == nullptr; }

  void Insert(StoredRange range, Value value) {
    auto [lower, upper] = Split(std::move(root_), range.lower);
    Tree node = std::make_unique<Node>(Node{
        .range = std::move(range), .value = std::move(value), .priority = SplitMix64(random_)});
    root_ = Join(Join(std::move(lower), Updated(std::move(node))), std::move(upper));
  }

  // Visits the values whose ranges overlap `range`, and erases those for which it returns true.
  template <typename Visit>
  void EraseIf(const StoredRange& range, const Visit& visit) {
    root_ = Without(std::move(root_), range, visit);
  }

 private:
  struct Node;
  using Tree = std::unique_ptr<Node>;
  struct Node {
    StoredRange range;
    Value value;
    std::uint64_t priority;
    std::string_view highest{};
    Tree left{};
    Tree right{};
  };

  static std::string_view HighestOf(const Tree& tree) { return tree ? tree->highest : ""; }

  static Tree Updated(Tree tree) {
    tree->highest = std::max<std::string_view>(
        {tree->range.upper, HighestOf(tree->left), HighestOf(tree->right)});
    return tree;
  }

  static std::pair<Tree, Tree> Split(Tree tree, std::string_view key) {
    if (!tree) {
      return {};
    }
    if (tree->range.lower <= key) {
      auto [lower, upper] = Split(std::move(tree->right), key);
      tree->right = std::move(lower);
      return {Updated(std::move(tree)), std::move(upper)};
    }
    auto [lower, upper] = Split(std::move(tree->left), key);
    tree->left = std::move(upper);
    return {std::move(lower), Updated(std::move(tree))};
  }

  static Tree Join(Tree lower, Tree upper) {
    if (!lower || !upper) {
      return lower ? std::move(lower) : std::move(upper);
    }
    if (lower->priority > upper->priority) {
      lower->right = Join(std::move(lower->right), std::move(upper));
      return Updated(std::move(lower));
    }
    upper->left = Join(std::move(lower), std::move(upper->left));
    return Updated(std::move(upper));
  }

  template <typename Visit>
  static Tree Without(Tree tree, const StoredRange& range, const Visit& visit) {
    if (!tree || tree->highest <= range.lower) {
      return tree;
    }
    tree->left = Without(std::move(tree->left), range, visit);
    if (tree->range.lower < range.upper) {
      tree->right = Without(std::move(tree->right), range, visit);
      if (range.lower < tree->range.upper && visit(tree->value)) {
        return Join(std::move(tree->left), std::move(tree->right));
      }
    }
    return Updated(std::move(tree));
  }

  Tree root_;
  std::uint64_t random_ = 0;
};

}  // namespace firn::server
