// SPDX-License-Identifier: Apache-2.0
//
// Measures what a workload costs on the simulated file system: bytes written, bytes read and space.
// The figures are exact and reproducible. They exclude the log, whose cost is the same for any
// tree.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/random.h"
#include "engine/engine_testing.h"

namespace firn {

inline std::string IncompressibleBytes(Random& random, std::size_t size) {
  std::string bytes(size, '\0');
  std::uint64_t word = 0;
  for (std::size_t i = 0; i < size; ++i) {
    word = i % sizeof word == 0 ? random.Next() : word >> 8;
    bytes[i] = static_cast<char>(word);
  }
  return bytes;
}

// Counts from its construction or the last Reset. A simulated crash replaces the file system, so
// call Reset after one.
class CostMeter {
 public:
  explicit CostMeter(TestEngine& engine) : engine_(engine) { Reset(); }

  void Reset() {
    written_before_ = engine_.files().bytes_appended();
    read_before_ = engine_.files().bytes_read();
  }

  // Tables, blob files and manifests.
  std::uint64_t written() const { return engine_.files().bytes_appended() - written_before_; }
  std::uint64_t read() const { return engine_.files().bytes_read() - read_before_; }

  // The size of the tables and blob files in the directory, including those not yet deleted.
  std::uint64_t space() const { return BytesOfFiles(".sst") + BytesOfFiles(".blob"); }
  // Also the log, the reserve and the manifest.
  std::uint64_t directory_bytes() const { return BytesOfFiles(""); }

  // Advances virtual time in ticks of 100 ms and runs all background work after each. Calls
  // `each_tick` first, if set, for example to write a heartbeat.
  void Run(std::chrono::milliseconds duration, const std::function<void()>& each_tick = {}) {
    constexpr std::chrono::milliseconds kTick{100};
    for (; duration.count() > 0; duration -= kTick) {
      if (each_tick) {
        each_tick();
      }
      engine_.scheduler().Advance(kTick);
      engine_.scheduler().RunUntilIdle();
    }
  }

 private:
  std::uint64_t BytesOfFiles(std::string_view suffix) const {
    std::uint64_t bytes = 0;
    for (const std::string& name : engine_.memory().List(kTestDirectory).value()) {
      if (name.ends_with(suffix)) {
        bytes +=
            engine_.memory().OpenReadable(JoinPath(kTestDirectory, name)).value()->Size().value();
      }
    }
    return bytes;
  }

  TestEngine& engine_;
  std::uint64_t written_before_ = 0;
  std::uint64_t read_before_ = 0;
};

}  // namespace firn
