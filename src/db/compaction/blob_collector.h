// SPDX-License-Identifier: Apache-2.0
//
// Frees the garbage of blob files: makes room on the disk, rewrites a file (blob_rewrite.h) and
// installs the result. Thread-safe, for different files.
#pragma once

#include <cstdint>

#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class CompactionPacer;
class SpaceReserve;
class Tree;
struct CompactionPlan;
struct EngineSetup;

class BlobCollector {
 public:
  BlobCollector(const EngineSetup& setup, Tree& tree, CompactionPacer& pacer, SpaceReserve& reserve)
      : setup_(setup), tree_(tree), pacer_(pacer), reserve_(reserve) {}

  // Fails with kNoSpace if the live values do not fit, and otherwise like RewriteBlobFile.
  Result<CompactionResult> Collect(const CompactionPlan& plan);

 private:
  Result<void> MakeRoom(std::uint64_t file_bytes);

  const EngineSetup& setup_;
  Tree& tree_;
  CompactionPacer& pacer_;
  SpaceReserve& reserve_;
};

}  // namespace firn
