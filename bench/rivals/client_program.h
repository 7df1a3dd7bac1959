// SPDX-License-Identifier: Apache-2.0
//
// What the compiled client programs share. runs.py describes their arguments, input and output.
#pragma once

#include <iostream>
#include <map>
#include <numeric>

#include "firn/result.h"
#include "system.h"

namespace firn::bench {

template <typename T>
void ThrowIfFailed(const Result<T>& result) {
  if (!result) {
    throw std::runtime_error(result.error().Describe());
  }
}

template <typename T>
T ValueOrThrow(Result<T> result) {
  ThrowIfFailed(result);
  return *std::move(result);
}

// A line of input for the programs that get and put records.
struct RunRequest {
  // Returns false at the end of the input.
  bool Read() {
    return static_cast<bool>(std::cin >> seconds >> operation >> connections >> depth >> batch);
  }

  double seconds = 0;
  std::string operation;
  std::size_t connections = 1;
  std::size_t depth = 1;  // Calls in flight on each connection.
  std::size_t batch = 1;  // Records in each call.
};

struct RunReport {
  void Print() const {
    Strings counts(operations.size());
    std::ranges::transform(operations, counts.begin(), [](auto n) { return std::to_string(n); });
    std::cout << R"({"seconds":)" << seconds << R"(,"attempts":)"
              << std::reduce(operations.begin(), operations.end(), retries) << R"(,"operations":[)"
              << Join(counts) << "]";
    Strings buckets;
    latencies.ForEachBucket([&](std::chrono::nanoseconds end, std::uint64_t count) {
      buckets.push_back('[' + std::to_string(end.count()) + ',' + std::to_string(count) + ']');
    });
    Strings others;
    for (const auto& [name, value] : figures) {
      others.push_back('"' + name + "\":" + std::to_string(value));
    }
    std::cout << R"(,"histogram":[)" << Join(buckets) << R"(],"figures":{)" << Join(others)
              << "}}\n"
              << std::flush;
  }

  double seconds = 0;
  std::vector<std::uint64_t> operations{};  // By client.
  std::uint64_t retries = 0;
  Histogram latencies{};
  std::map<std::string, double> figures{};  // Those that only this program has.
};

}  // namespace firn::bench
