// SPDX-License-Identifier: Apache-2.0
#include "etcd/permission_index.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "base/random.h"

namespace firn::etcd {
namespace {

// A place between two keys. The one after "k" is the one before "k\0", and has only the first form.
struct KeyBoundary {
  static KeyBoundary Before(std::string_view key) {
    const bool follows = key.ends_with('\0');
    return {.key = key.substr(0, key.size() - (follows ? 1 : 0)), .is_after = follows};
  }
  template <typename Range>
  static KeyBoundary EndOf(const Range& range) {
    return range.end == kOpenEnd ? KeyBoundary{.is_after_all = true}
           : range.end.empty()   ? KeyBoundary{.key = range.key, .is_after = true}
                                 : Before(range.end);
  }
  friend auto operator<=>(const KeyBoundary&, const KeyBoundary&) = default;

  bool is_after_all = false;
  std::string_view key{};
  bool is_after = false;
};

}  // namespace

PermittedKeys::PermittedKeys(std::vector<const Permission*> permissions) {
  std::ranges::sort(permissions, {}, &Permission::key);
  for (const Permission* permission : permissions) {
    if (ranges_.empty() ||
        KeyBoundary::Before(permission->key) > KeyBoundary::EndOf(*ranges_.back().last)) {
      ranges_.push_back({.first = permission, .last = permission});
    } else if (KeyBoundary::EndOf(*permission) > KeyBoundary::EndOf(*ranges_.back().last)) {
      ranges_.back().last = permission;
    }
  }
}

bool PermittedKeys::Contains(const KeyInterval& keys) const {
  const auto after = std::ranges::upper_bound(ranges_, keys.key, {}, [](const Joined& range) {
    return std::string_view(range.first->key);
  });
  if (after == ranges_.begin()) {
    return false;
  }
  const KeyBoundary end = KeyBoundary::EndOf(*std::prev(after)->last);
  return KeyBoundary::Before(keys.key) < end && KeyBoundary::EndOf(keys) <= end;
}

bool PermittedKeys::Overlaps(const KeyInterval& keys) const {
  const auto next = std::ranges::partition_point(ranges_, [&keys](const Joined& range) {
    return KeyBoundary::EndOf(*range.last) <= KeyBoundary::Before(keys.key);
  });
  return next != ranges_.end() && KeyBoundary::Before(next->first->key) < KeyBoundary::EndOf(keys);
}

PermittedKeys::Parts PermittedKeys::PartsOf(std::string_view lower, std::string_view upper) const {
  auto next = std::ranges::partition_point(ranges_, [lower](const Joined& range) {
    return KeyBoundary::EndOf(*range.last) <= KeyBoundary::Before(lower);
  });
  Parts parts;
  for (; next != ranges_.end() && next->first->key < upper; ++next) {
    const KeyBoundary end = std::min(KeyBoundary::EndOf(*next->last), KeyBoundary::Before(upper));
    const std::string_view start = std::max<std::string_view>(next->first->key, lower);
    if (KeyBoundary::Before(start) < end) {
      parts.emplace_back(start, std::string(end.key).append(end.is_after ? 1 : 0, '\0'));
    }
  }
  return parts;
}

auto PermissionIndex::Search(const Entry& entry) -> std::pair<Node*, std::atomic<Node*>*> {
  std::uint64_t seed = std::hash<const User*>()(std::get<const User*>(entry));
  std::atomic<Node*>* link = &root_;
  for (std::uint64_t path = SplitMix64(seed);; path /= 2) {
    Node* const node = link->load(std::memory_order_acquire);
    if (node == nullptr || node->entry == entry) {
      return {node, link};
    }
    link = &node->children[path % 2];
  }
}

const PermittedKeys* PermissionIndex::Find(const Entry& entry) {
  const Node* const node = Search(entry).first;
  return node == nullptr ? nullptr : &node->keys;
}

const PermittedKeys& PermissionIndex::Add(const Entry& entry, PermittedKeys keys) {
  MutexLock lock(mutex_);
  auto [node, link] = Search(entry);
  if (node == nullptr) {
    std::unique_ptr<Node> added(new Node{.entry = entry, .keys = std::move(keys)});
    node = nodes_.emplace_back(std::move(added)).get();
    link->store(node, std::memory_order_release);
  }
  return node->keys;
}

}  // namespace firn::etcd
