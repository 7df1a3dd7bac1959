// SPDX-License-Identifier: Apache-2.0
//
// Decides which compactions a brief program finishes before it goes on (decision 12). Such a
// program exits before its background work ends, so the work that earlier runs have left would only
// grow. A run has an allowance of eight times what it wrote, and more if level 0 is behind. Jobs
// that free at least what they write have a fixed allowance of their own. A job that exceeds what
// is left ends with a step (job.h), and the next runs go on with it.
//
// A run may start any job that a full level 0 needs. For other large jobs, runs have to save up.
// They need no stored balance for that, because sequence numbers count the writes of all runs.
// Scaled to bytes of allowance, they pass a multiple of 2^n once in 2^n bytes, and the run that
// passes one may start a job of that size.
//
// The caller of Open or Close waits for these jobs, so they must not depend on that caller
// (docs/internals/invariants.md I-C15). They keep the operands of the program's merge operators,
// and leave their outputs due for its compaction filter. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/strong_id.h"
#include "db/compaction/job.h"
#include "db/compaction/picker.h"
#include "db/version/levels.h"
#include "format/expiry.h"

namespace firn {

struct View;

class CatchUp {
 public:
  // `found` is the tree that earlier runs have left, and `sequence` precedes the writes that pay.
  CatchUp(const Version& found, const LevelLimits& limits, SequenceNumber sequence);

  // Takes the size and the last sequence of those writes. Returns whether they pay for any job.
  bool Earn(std::uint64_t bytes, SequenceNumber last);
  // Whether to look for jobs that free space. Call after Earn. Reads no file.
  bool MayFreeSpace(const View& view, UnixTime now, bool is_disk_nearly_full) const;
  // If the job may run, deducts it from the allowance and returns how far it may go, in the units
  // of TableMeta::quick_bytes.
  std::optional<StepLimits> TrySpend(const Decision& decision, const Version& version);
  // The same for a job that frees space.
  std::optional<StepLimits> TrySpendOnSpace(const Decision& decision);
  // For a job that has only sampled its inputs, or has met damage in them.
  void RefundLastJob();

  // Earlier runs have written the files with a smaller number.
  TableNumber inherited_below() const { return inherited_below_; }
  // The limit for a job within level 0, which has a single step.
  std::uint64_t CombinedBytesMax() const;

  // Otherwise jobs read no cold file, because the store may be down.
  void AllowDownloadsUntil(std::chrono::nanoseconds time) { downloads_end_ = time; }
  bool MayDownload(std::chrono::nanoseconds now) const { return now < downloads_end_; }

 private:
  bool HasInherited(const TableList& tables) const;
  StepLimits StepsWithin(std::uint64_t allowance, std::uint64_t job_bytes) const;

  LevelLimits limits_;
  SequenceNumber sequence_;
  TableNumber inherited_below_;
  double level0_fullness_;  // As found, like the next two.
  bool was_level0_unfinished_;
  bool was_any_unfinished_;
  std::chrono::nanoseconds downloads_end_ = std::chrono::nanoseconds::min();
  std::uint64_t written_bytes_ = 0;
  std::uint64_t last_job_bytes_ = 0;
  std::uint64_t bytes_left_ = 0;
  std::uint64_t job_bytes_max_ = 0;
  std::uint64_t spent_on_space_ = 0;
};

}  // namespace firn
