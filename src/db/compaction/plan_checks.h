// SPDX-License-Identifier: Apache-2.0
//
// Asserts the invariants (docs/internals/invariants.md) of a plan, and of the edits that its job
// makes, before they change the tree. Looks at the metadata of tables, never at their entries.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/plan.h"
#include "db/version/damage.h"
#include "db/version/version.h"
#include "db/version/version_edit.h"

namespace firn {

// No input may move below an older table that it overlaps. HeldOutputs deals with damaged ones.
void AssertPassesNoOlderTable(const CompactionPlan& plan, const Version& version);

// What the outputs of a plan may hold. Does not keep its inputs alive.
class OutputBounds {
 public:
  explicit OutputBounds(const CompactionPlan& plan);

  // The outputs are those of a step over the keys in [lower, upper).
  void AssertCover(const VersionEdit& outputs, const std::string& lower,
                   const std::optional<std::string>& upper) const;

 private:
  void AssertCoverBlobUses(const TableMeta& output, const VersionEdit& edit) const;

  const PlanBounds bounds_;
  const std::vector<HeldRange> holds_;
  const std::vector<BlobFileId> blob_files_;
  SequenceNumber largest_sequence_{};
};

}  // namespace firn
