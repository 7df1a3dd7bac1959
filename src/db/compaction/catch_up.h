// SPDX-License-Identifier: Apache-2.0
//
// Decides which compactions a brief program finishes before it goes on (decision 12). Such a
// program exits before its background work ends, so the work that earlier runs have left would only
// grow. A run relieves a level 0 that it found full. For other jobs it has an allowance of eight
// times what it wrote. Jobs that free at least what they write have a fixed allowance of their own.
//
// Most jobs are larger than the allowance of one run, so runs have to save up. They need no stored
// balance for that, because sequence numbers count the writes of all runs. Scaled to bytes of
// allowance, they pass a multiple of 2^n once in 2^n bytes, and the run that passes one may start a
// job of that size.
//
// The caller of Open or Close waits for these jobs, so they must not depend on that caller or on an
// object store (docs/internals/invariants.md I-C15). They keep the operands of the program's merge
// operators, leave their outputs due for its compaction filter, and read no cold file. Not
// thread-safe.
#pragma once

#include <cstdint>

#include "base/strong_id.h"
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
  // Returns whether to run the job, and if so deducts it from the allowance.
  bool TrySpend(const Decision& decision, const Version& version);
  // The same for a job that frees space.
  bool TrySpendOnSpace(const Decision& decision);
  // For a job that has only sampled its inputs.
  void RefundLastJob();

  // Earlier runs have written the files with a smaller number.
  TableNumber inherited_below() const { return inherited_below_; }

 private:
  bool HasInherited(const TableList& tables) const;

  LevelLimits limits_;
  SequenceNumber sequence_;
  TableNumber inherited_below_;
  bool was_level0_full_;
  bool has_written_ = false;
  std::uint64_t last_job_bytes_ = 0;
  std::uint64_t bytes_left_ = 0;  // The last job may exceed it.
  std::uint64_t job_bytes_max_ = 0;
  std::uint64_t spent_on_space_ = 0;
};

}  // namespace firn
