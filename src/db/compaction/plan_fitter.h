// SPDX-License-Identifier: Apache-2.0
//
// Fits a compaction to the free disk space. If space is short, its steps are as small as its
// targets, and in level 0 the oldest tables can go first. A job without steps takes one key range
// at a time. The smallest plan runs even if it might not fit, because outputs are often smaller
// than inputs and a failure is harmless. Does no I/O. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

#include "db/compaction/plan.h"
#include "db/version/version.h"

namespace firn {

// Room for a manifest edit, which even a job that writes no table needs.
inline constexpr std::uint64_t kManifestEditBytes = 64 << 10;

// Returns the extra disk space needed. A job in steps frees each input once it has passed it. So it
// needs space for one table of each sorted run, and for the outputs of one step.
std::uint64_t SpaceNeededFor(const CompactionPlan& plan, std::uint64_t table_bytes);

class PlanFitter {
 public:
  explicit PlanFitter(std::uint64_t table_bytes) : table_bytes_(table_bytes) {}

  struct Disk {
    std::uint64_t free_bytes = 0;  // Includes the files of the reserve.
    bool is_nearly_full = false;
  };
  enum class Verdict : std::uint8_t {
    kRun,
    kRunOnReserve,  // It fits only if its tombstones delete much, and needs the whole reserve.
    kNoSpace,
  };
  struct Fitted {
    Verdict verdict;
    CompactionPlan plan;
    // For kRun, the most space that it takes. For kNoSpace, the least that is worth a try.
    std::uint64_t bytes = 0;
  };
  // Requires a plan of kind kRewrite.
  Fitted Fit(CompactionPlan plan, const Version& version, const Disk& disk);

 private:
  const std::uint64_t table_bytes_;
  std::atomic<std::uint64_t> hopeful_plans_{0};  // Those that fit only if tombstones free space.
  std::atomic<std::uint64_t> tried_whole_{
      0};  // The oldest input of a plan that relied on eviction.
};

}  // namespace firn
