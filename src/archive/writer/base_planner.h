// SPDX-License-Identifier: Apache-2.0
//
// Chooses the tables of the next base. Compactions rewrite each byte many times, and the archive
// needs none of their outputs: the previous base plus the tables flushed since has the same data.
// A base is such an extended tree until the budget for uploads covers the engine's own tree
// (docs/internals/decisions/0042-archive-costs.md). Does no I/O. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "archive/setup/archive_setup.h"
#include "db/tree/engine_observer.h"
#include "db/version/version.h"

namespace firn {

struct BasePlan {
  VersionEdit tree{};   // Like Version::Snapshot. It may name tables that the engine has deleted.
  TableList missing{};  // The files of `tree` that the store lacks.
};

class BasePlanner {
 public:
  struct Request {
    bool needs_current_tree = false;  // The base must not skip any compaction.
    std::function<bool(const std::string& name)> is_uploaded{};
    std::chrono::nanoseconds now{0};
  };

  explicit BasePlanner(const ArchiveSetup& setup);

  // Call for every change of the tree. Keeps flushed tables on the disk until the next plan.
  void NoteInstall(const FlushedTree& tree);
  // `current` is the newest tree. A plan need not be carried out.
  BasePlan Plan(const FlushedTree& current, const Request& request);
  // Releases the flushed tables. The next plan is the engine's tree.
  void Reset();

 private:
  // Returns nullopt if a file is neither in the store nor on the disk.
  std::optional<BasePlan> PlanExtended(const Version& current, const Request& request) const;

  const double savings_max_;
  const std::uint64_t held_bytes_min_;
  const std::chrono::nanoseconds extension_time_max_;

  // The last plan plus the later flushes, or null. It only describes tables, and cannot read them.
  std::shared_ptr<const Version> extended_;
  std::chrono::nanoseconds extended_since_{0};
  std::size_t extension_tables_ = 0;
  TableList flushed_;  // The files that flushes have written since the last plan.
  double budget_;      // The bytes of compaction outputs that may be uploaded.
};

}  // namespace firn
