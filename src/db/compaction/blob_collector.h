// SPDX-License-Identifier: Apache-2.0
//
// Frees the garbage of blob files, or settles them: makes room on the disk, rewrites a file
// (blob_rewrite.h) and installs the result. Thread-safe, for different files.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "db/version/table_output.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class SpaceReserve;
class Tree;
struct CompactionPlan;
struct EngineSetup;

class BlobCollector {
 public:
  BlobCollector(const EngineSetup& setup, Tree& tree, SpaceReserve& reserve)
      : setup_(setup), tree_(tree), reserve_(reserve) {}

  // Fails with kNoSpace if the live values do not fit, and otherwise like RewriteBlobFile.
  // `pause` takes the bytes written since its last call. Does nothing if the plan would only settle
  // the file, and that gains too little.
  Result<CompactionResult> Collect(const CompactionPlan& plan, const TableOutput::Setup& output,
                                   const std::function<Result<void>(std::uint64_t)>& pause);

 private:
  std::shared_ptr<const TableFile> FileOf(BlobFileId id) const;
  Result<void> MakeRoom(std::uint64_t file_bytes);

  const EngineSetup& setup_;
  Tree& tree_;
  SpaceReserve& reserve_;
};

}  // namespace firn
