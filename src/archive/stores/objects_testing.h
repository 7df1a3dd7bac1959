// SPDX-License-Identifier: Apache-2.0
//
// Helpers for the tests of object stores.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/random.h"
#include "firn/object_store.h"

namespace firn {

template <typename T>
std::optional<ErrorCode> FailureOf(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error().code);
}

inline std::vector<std::string> NamesOf(const std::vector<ObjectInfo>& objects) {
  std::vector<std::string> names(objects.size());
  std::ranges::transform(objects, names.begin(), &ObjectInfo::name);
  return names;
}

inline std::string RandomContent(std::uint64_t seed, std::size_t size) {
  Random random(seed);
  std::vector<std::uint64_t> words(size / 8 + 1);
  std::ranges::generate(words, [&] { return random.Next(); });
  return {reinterpret_cast<const char*>(words.data()), size};
}

inline void RunInThreads(int count, const std::function<void(int)>& task) {
  std::vector<std::jthread> threads(static_cast<std::size_t>(count));
  for (std::jthread& thread : threads) {
    thread = std::jthread(task, --count);
  }
}

}  // namespace firn
