// SPDX-License-Identifier: Apache-2.0
#include "etcd/watched_ranges.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>

namespace firn::etcd {

struct WatchedRanges::Node {
  using Tree = std::unique_ptr<Node>;

  explicit Node(const KeyInterval& range) : key(range.key), end(range.end) {}

  bool Is(const KeyInterval& range) const { return range.key == key && range.end == end; }
  Tree& ChildFor(const KeyInterval& range) {
    return children[(range.key == key ? range.end < end : range.key < key) ? 0 : 1];
  }
  int HeightOf(std::size_t side) const { return children[side] ? children[side]->height : 0; }
  std::size_t TallerSide() const { return HeightOf(0) < HeightOf(1) ? 1 : 0; }
  static bool EndsAfter(std::string_view bound, std::string_view other) {
    return bound == kOpenEnd || bound > other;
  }

  void Summarize() {
    height = 1 + std::max(HeightOf(0), HeightOf(1));
    last_end = end;
    for (const Tree& child : children) {
      if (child && last_end != kOpenEnd && EndsAfter(child->last_end, last_end)) {
        last_end = child->last_end;
      }
    }
  }

  // Makes the child on that side the root.
  static void Lift(Tree& tree, std::size_t side) {
    Tree lifted = std::move(tree->children[side]);
    tree->children[side] = std::move(lifted->children[1 - side]);
    tree->Summarize();
    lifted->children[1 - side] = std::move(tree);
    lifted->Summarize();
    tree = std::move(lifted);
  }

  static void Balance(Tree& tree) {
    const std::size_t side = tree->TallerSide();
    if (tree->HeightOf(side) - tree->HeightOf(1 - side) < 2) {
      return tree->Summarize();
    }
    if (Tree& child = tree->children[side]; child->HeightOf(1 - side) > child->HeightOf(side)) {
      Lift(child, 1 - side);
    }
    Lift(tree, side);
  }

  static Group& Insert(Tree& tree, const KeyInterval& range) {
    if (!tree) {
      tree = std::make_unique<Node>(range);
    }
    Group& found = tree->Is(range) ? tree->group : Insert(tree->ChildFor(range), range);
    Balance(tree);
    return found;
  }

  static Tree ExtractFirst(Tree& tree) {
    if (!tree->children[0]) {
      return std::exchange(tree, Tree(std::move(tree->children[1])));
    }
    Tree first = ExtractFirst(tree->children[0]);
    Balance(tree);
    return first;
  }

  static void Erase(Tree& tree, const KeyInterval& range) {
    if (!tree->Is(range)) {
      Erase(tree->ChildFor(range), range);
    } else if (!tree->children[1]) {
      tree = Tree(std::move(tree->children[0]));
      return;
    } else {
      Tree next = ExtractFirst(tree->children[1]);
      next->children = std::move(tree->children);
      tree = std::move(next);
    }
    Balance(tree);
  }

  // Without `wanted`, visits every range.
  static void Search(const Tree& tree, std::optional<std::string_view> wanted, const Visit& visit) {
    if (!tree || (wanted && !EndsAfter(tree->last_end, *wanted))) {
      return;
    }
    Search(tree->children[0], wanted, visit);
    if (wanted && tree->key > *wanted) {
      return;
    }
    if (!wanted || EndsAfter(tree->end, *wanted)) {
      visit(tree->group);
    }
    Search(tree->children[1], wanted, visit);
  }

  const std::string key;
  const std::string end;
  Group group;
  std::array<Tree, 2> children;
  std::string_view last_end;
  int height = 1;
};

WatchedRanges::WatchedRanges() = default;
WatchedRanges::~WatchedRanges() = default;

WatchedRanges::Group& WatchedRanges::GroupOf(const KeyInterval& range) {
  return Node::Insert(root_, range);
}

void WatchedRanges::Erase(const KeyInterval& range) { Node::Erase(root_, range); }

void WatchedRanges::VisitContaining(std::string_view key, const Visit& visit) const {
  Node::Search(root_, key, visit);
}

void WatchedRanges::VisitAll(const Visit& visit) const { Node::Search(root_, std::nullopt, visit); }

}  // namespace firn::etcd
