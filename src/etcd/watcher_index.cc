// SPDX-License-Identifier: Apache-2.0

#include "etcd/watcher_index.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "base/check.h"

namespace firn::etcd {

namespace {

// Returns the prefix if the request watches exactly the keys with one prefix.
std::optional<std::string_view> PrefixOf(const WatchRequest& request) {
  const std::string_view key = request.key;
  const std::string_view end = request.end;
  if (end == kOpenEnd && key == kOpenEnd) {
    return "";  // All keys: keys are never empty, so none sorts before "\0".
  }
  const bool is_prefix =
      !key.empty() && key.size() == end.size() &&
      key.substr(0, key.size() - 1) == end.substr(0, end.size() - 1) &&
      static_cast<unsigned char>(key.back()) + 1 == static_cast<unsigned char>(end.back());
  return is_prefix ? std::optional(key) : std::nullopt;
}

void AppendTo(std::vector<Watcher*>& out, const std::vector<WatcherPointer>& watchers) {
  out.resize(out.size() + watchers.size());
  std::ranges::transform(watchers, out.end() - std::ssize(watchers), &WatcherPointer::get);
}

}  // namespace

WatcherIndex::Watchers& WatcherIndex::GroupOf(const WatchRequest& request) {
  if (request.keys().is_one_key()) {
    return by_key_[request.key];
  }
  if (const auto prefix = PrefixOf(request)) {
    return by_prefix_[prefix->size()][std::string(*prefix)];
  }
  return by_range_.GroupOf(request.keys());
}

void WatcherIndex::Add(WatcherPointer watcher) {
  Watchers& group = GroupOf(watcher->request);
  watcher->slot = group.size();
  group.push_back(std::move(watcher));
  ++size_;
}

void WatcherIndex::Remove(const Watcher& watcher) {
  const auto keep_alive = watcher.shared_from_this();
  const WatchRequest& request = watcher.request;
  Watchers& group = GroupOf(request);
  FIRN_CHECK(watcher.slot < group.size() && group[watcher.slot].get() == &watcher);
  group.back()->slot = watcher.slot;
  std::swap(group[watcher.slot], group.back());
  group.pop_back();
  --size_;
  if (!group.empty()) {
    return;
  }
  if (request.keys().is_one_key()) {
    by_key_.erase(request.key);
  } else if (const auto prefix = PrefixOf(request)) {
    const auto same_length = by_prefix_.find(prefix->size());
    same_length->second.erase(std::string(*prefix));
    if (same_length->second.empty()) {
      by_prefix_.erase(same_length);
    }
  } else {
    by_range_.Erase(request.keys());
  }
}

void WatcherIndex::DropRemoved() {
  for (const Watcher* watcher : All()) {
    if (watcher->is_removed) {
      Remove(*watcher);
    }
  }
}

std::vector<Watcher*> WatcherIndex::Find(std::string_view key) const {
  std::vector<Watcher*> found;
  if (const auto exact = by_key_.find(key); exact != by_key_.end()) {
    AppendTo(found, exact->second);
  }
  for (const auto& [length, prefixes] : by_prefix_) {
    if (length > key.size()) {
      break;
    }
    if (const auto prefix = prefixes.find(key.substr(0, length)); prefix != prefixes.end()) {
      AppendTo(found, prefix->second);
    }
  }
  by_range_.VisitContaining(key, [&found](const Watchers& group) { AppendTo(found, group); });
  return found;
}

std::vector<Watcher*> WatcherIndex::All() const {
  std::vector<Watcher*> all;
  const auto append = [&all](const auto& groups) {
    for (const auto& [keys, watchers] : groups) {
      AppendTo(all, watchers);
    }
  };
  append(by_key_);
  for (const auto& [length, prefixes] : by_prefix_) {
    append(prefixes);
  }
  by_range_.VisitAll([&all](const Watchers& group) { AppendTo(all, group); });
  return all;
}

}  // namespace firn::etcd
