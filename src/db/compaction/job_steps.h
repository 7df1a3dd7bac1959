// SPDX-License-Identifier: Apache-2.0
//
// Turns what the slices of a job have merged into edits (job.h). Does no I/O. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "db/compaction/plan.h"
#include "db/compaction/plan_checks.h"
#include "db/version/version_edit.h"

namespace firn {

// The outputs for all keys from the end of the previous step up to `next_key`, or for all the rest.
struct Step {
  VersionEdit outputs{};
  std::optional<std::string> next_key{};
};

// An input can only lose its first keys. So the steps of a slice wait until all earlier slices have
// ended, and are then installed as one.
class StepQueue {
 public:
  explicit StepQueue(std::size_t slices) : slices_(slices) {}

  void Add(std::size_t slice, Step step, bool ends_slice);
  // Returns the steps that can be installed now, joined. They never include the job's last.
  std::optional<Step> TakeReady();
  // Returns all other outputs. Once every slice has ended, they are the job's last step.
  Step TakeRest();

 private:
  struct Pending {
    std::optional<Step> step;
    bool has_ended = false;
  };

  std::vector<Pending> slices_;
  std::size_t first_ = 0;  // The earlier slices have ended, and have been taken.
};

// What is left of a job's inputs. Does not keep their files alive.
class JobInputs {
 public:
  explicit JobInputs(const CompactionPlan& plan);

  // Returns the edit that replaces the step's keys in the inputs with its outputs.
  VersionEdit Consume(Step step);
  std::uint64_t consumed_tables() const { return consumed_tables_; }

 private:
  const OutputBounds bounds_;
  std::vector<VersionEdit::Added> left_;
  std::vector<VersionEdit::Removed> empty_tables_;
  std::string consumed_below_;
  std::uint64_t consumed_tables_ = 0;
};

}  // namespace firn
