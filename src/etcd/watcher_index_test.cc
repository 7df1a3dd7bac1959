// SPDX-License-Identifier: Apache-2.0
#include "etcd/watcher_index.h"

#include <gtest/gtest.h>

#include <set>

#include "base/random.h"

namespace firn::etcd::watcher_index_test {
namespace {

WatcherPointer WatcherOf(const std::string& key, const std::string& end) {
  return std::make_shared<Watcher>(nullptr, WatchRequest{.key = key, .end = end});
}

TEST(WatcherIndex, FindsExactlyTheRangesThatContainAKey) {
  Random random(1);
  const auto any_key = [&random] { return std::to_string(random.Below(40)); };
  WatcherIndex index;
  std::vector<WatcherPointer> added;
  for (int step = 0; step < 4'000; ++step) {
    if (const std::size_t at = random.Below(200); at < added.size()) {
      std::swap(added[at], added.back());
      index.Remove(*added.back());
      added.pop_back();
    } else {
      index.Add(added.emplace_back(
          WatcherOf(any_key(), random.OneIn(20) ? std::string(kOpenEnd) : any_key())));
    }
    const std::string key = any_key();
    std::multiset<Watcher*> expected;
    for (const WatcherPointer& each : added) {
      if (each->request.key <= key && (each->request.end == kOpenEnd || key < each->request.end)) {
        expected.insert(each.get());
      }
    }
    const std::vector<Watcher*> found = index.Find(key);
    ASSERT_EQ(std::multiset(found.begin(), found.end()), expected) << step;
    ASSERT_EQ(index.All().size(), added.size());
  }
}

// With a linear search this would run for minutes.
TEST(WatcherIndex, SearchesManyRangesThatArriveInOrder) {
  WatcherIndex index;
  for (int i = 100'000; i < 200'000; ++i) {
    const std::string name = std::to_string(i);
    index.Add(WatcherOf(name + "a", name + "m"));
    ASSERT_EQ(index.Find(name + "b").size(), 1U);
  }
}

}  // namespace
}  // namespace firn::etcd::watcher_index_test
