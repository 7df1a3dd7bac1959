// SPDX-License-Identifier: Apache-2.0
//
// Merges one slice of a compaction job (job.h) on one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "db/compaction/job.h"
#include "db/compaction/job_steps.h"
#include "db/compaction/separated_values.h"
#include "db/compaction/slices.h"

namespace firn {

class SliceMerge {
 public:
  // Reads nothing. Retains neither plan nor version, so that an input is deleted once the slices
  // have read it.
  static std::unique_ptr<SliceMerge> Make(const Slice& slice, CompactionSetup setup,
                                          SeparatedValues values);
  virtual ~SliceMerge() = default;

  struct Outcome {
    Step last_step;
    CompactionResult result;
  };
  // Passes the outputs of each earlier step to CompactionSetup::install. A failure deletes those of
  // the current step. Call once.
  virtual Result<Outcome> Run() = 0;
};

// Estimates the memory that a slice of the plan needs while it is merged.
std::size_t MemoryOfSlice(const CompactionPlan& plan, std::uint64_t table_bytes,
                          std::size_t read_memory_bytes, std::size_t filter_memory_bytes);

}  // namespace firn
