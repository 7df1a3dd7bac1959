// SPDX-License-Identifier: Apache-2.0
//
// Merges one slice of a compaction job (job.h) on one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "db/compaction/job.h"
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

  // The edit has the outputs that are not installed, and removes those of
  // CompactionPlan::ReplacedInParts that are not. A failure deletes these outputs. Call once.
  virtual Result<CompactionOutcome> Run() = 0;
};

// Estimates the memory that a slice of the plan needs while it is merged.
std::size_t MemoryOfSlice(const CompactionPlan& plan, std::uint64_t table_bytes,
                          std::size_t read_memory_bytes, std::size_t filter_memory_bytes);

}  // namespace firn
