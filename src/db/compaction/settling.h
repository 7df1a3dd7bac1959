// SPDX-License-Identifier: Apache-2.0
//
// When there is time for dense blocks (decision 44). Flushes write quick ones, and so do
// compactions under a heavy load. Settling is a compaction that rewrites one such file, or a few
// small ones, densely. At rest it takes any file. Under load it takes only those that have lasted a
// minute, within a budget.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "base/strong_id.h"
#include "db/compaction/load_meter.h"
#include "db/version/version.h"

namespace firn {

struct Environment;

// Less data does not pay for a dictionary.
std::uint64_t DenseBytesMin(const Environment& environment);

bool AreInOneKeyspace(std::string_view key, std::string_view other);

// Whether a rewrite in `format` may compress the table or blob file better. Reads nothing.
bool IsUnsettled(const TableFile& file, std::uint64_t bytes_min,
                 FormatLevel format = kNewestFormat);
// Requests the next format if the properties of a file show that it waits for that. Reads nothing.
void RequestFormatForSettling(const Version& version, std::uint64_t bytes_min, FormatGate& format);
// For a file that a sample has shown not to gain. That verdict is not stored, so it also marks the
// files with the same kind of data. Otherwise each open would sample a whole store of such data.
void MarkSettledWithAlike(const TableFile& file, const Version& version,
                          FormatLevel format = kNewestFormat);

// Not thread-safe, except for is_load_heavy.
class SettlingPace {
 public:
  explicit SettlingPace(std::uint64_t table_bytes) : budget_(table_bytes) {}

  struct Load {
    std::chrono::nanoseconds now;
    std::uint64_t user_bytes;  // The total so far.
    bool is_throttled;
    bool is_at_rest;
  };
  // Returns whether more files may settle than before.
  bool Observe(const Load& load, const Version& version);

  // Whether dense compactions might fall behind the writers.
  bool is_load_heavy() const { return is_load_heavy_.load(std::memory_order_relaxed); }
  // Files with a smaller number may settle now.
  TableNumber settles_below() const;
  void Spend(double uncompressed_bytes) { budget_.Spend(uncompressed_bytes); }

 private:
  ReclaimBudget budget_;
  Load last_{};
  double burst_bytes_ = 0;  // Written beyond the rate of a light load.
  std::atomic<bool> is_load_heavy_{false};
  // The files below the first have lasted a minute, and those below the second will have next time.
  TableNumber old_below_;
  TableNumber aging_below_;
  std::chrono::nanoseconds next_aging_{0};
};

}  // namespace firn
