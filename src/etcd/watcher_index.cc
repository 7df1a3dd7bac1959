// SPDX-License-Identifier: Apache-2.0
#include "etcd/watcher_index.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace firn::etcd {
namespace {

constexpr std::string_view kUnboundedEnd("\0", 1);

// Whether the range holds exactly the keys that begin with the returned text.
std::optional<std::string_view> PrefixOf(const WatchRequest& request) {
  const std::string_view key = request.key;
  const std::string_view end = request.end;
  if (end == kUnboundedEnd && key == kUnboundedEnd) {
    return "";  // All keys: none is empty, nor does any lie before a zero byte.
  }
  const bool is_prefix =
      !key.empty() && key.size() == end.size() &&
      key.substr(0, key.size() - 1) == end.substr(0, end.size() - 1) &&
      static_cast<unsigned char>(key.back()) + 1 == static_cast<unsigned char>(end.back());
  return is_prefix ? std::optional(key) : std::nullopt;
}

bool Holds(const std::pair<std::string, std::string>& range, std::string_view key) {
  return range.first <= key && (range.second == kUnboundedEnd || key < range.second);
}

}  // namespace

WatcherIndex::Watchers& WatcherIndex::PlaceOf(const WatchRequest& request) {
  if (request.keys().is_one_key()) {
    return of_keys_[request.key];
  }
  if (const auto prefix = PrefixOf(request)) {
    return of_prefixes_[prefix->size()][std::string(*prefix)];
  }
  return of_ranges_[{request.key, request.end}];
}

void WatcherIndex::EraseIfEmpty(const WatchRequest& request) {
  if (!PlaceOf(request).empty()) {
    return;
  }
  if (request.keys().is_one_key()) {
    of_keys_.erase(request.key);
  } else if (const auto prefix = PrefixOf(request)) {
    const auto same_length = of_prefixes_.find(prefix->size());
    same_length->second.erase(std::string(*prefix));
    if (same_length->second.empty()) {
      of_prefixes_.erase(same_length);
    }
  } else {
    of_ranges_.erase({request.key, request.end});
  }
}

void WatcherIndex::Add(WatcherPointer watcher) {
  Watchers& place = PlaceOf(watcher->request);
  place.push_back(std::move(watcher));
  ++size_;
}

void WatcherIndex::Remove(const Watcher& watcher) {
  Watchers& place = PlaceOf(watcher.request);
  const auto found = std::ranges::find(place, &watcher, &WatcherPointer::get);
  if (found != place.end()) {
    *found = std::move(place.back());
    place.pop_back();
    --size_;
  }
  EraseIfEmpty(watcher.request);
}

void WatcherIndex::DropRemoved() {
  std::vector<WatcherPointer> removed;
  VisitAll([&removed](const WatcherPointer& watcher) {
    if (watcher->is_removed) {
      removed.push_back(watcher);
    }
  });
  for (const WatcherPointer& watcher : removed) {
    Remove(*watcher);
  }
}

void WatcherIndex::VisitWatchersOf(std::string_view key,
                                   const std::function<void(Watcher&)>& visit) const {
  const auto visit_at = [&visit](const ByText& watchers, std::string_view text) {
    if (const auto found = watchers.find(text); found != watchers.end()) {
      for (const WatcherPointer& watcher : found->second) {
        visit(*watcher);
      }
    }
  };
  visit_at(of_keys_, key);
  for (const auto& [length, watchers] : of_prefixes_) {
    if (length > key.size()) {
      break;
    }
    visit_at(watchers, key.substr(0, length));
  }
  for (const auto& [range, watchers] : of_ranges_) {
    if (range.first > key) {
      break;
    }
    if (Holds(range, key)) {
      for (const WatcherPointer& watcher : watchers) {
        visit(*watcher);
      }
    }
  }
}

void WatcherIndex::VisitAll(const std::function<void(const WatcherPointer&)>& visit) const {
  const auto visit_each = [&visit](const Watchers& watchers) {
    for (const WatcherPointer& watcher : watchers) {
      visit(watcher);
    }
  };
  for (const auto& [key, watchers] : of_keys_) {
    visit_each(watchers);
  }
  for (const auto& [length, prefixes] : of_prefixes_) {
    for (const auto& [prefix, watchers] : prefixes) {
      visit_each(watchers);
    }
  }
  for (const auto& [range, watchers] : of_ranges_) {
    visit_each(watchers);
  }
}

}  // namespace firn::etcd
