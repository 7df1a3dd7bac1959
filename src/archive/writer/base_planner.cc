// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/base_planner.h"

#include <algorithm>
#include <map>
#include <utility>

namespace firn {
namespace {

// Each flushed byte is uploaded, and adds this much to the budget for compaction outputs.
constexpr double kOutputBytesPerFlushedByte = 1.5;
// Readers and restored databases search each of these tables.
constexpr std::size_t kExtensionTablesMax = 100;
// A restore downloads at most so many times the engine's own tree.
constexpr std::uint64_t kBaseBytesPerTreeByte = 3;
// Each manifest repeats the range deletes that compactions have dropped, and readers hold them.
constexpr std::size_t kExtraRangeBytesMax = 1 << 20;
// Deleted data outlives the retention by this much.
constexpr std::chrono::hours kExtensionTimeMax{12};
// While uploads are slow, flushed tables are held up to the larger of these: so many times the log
// between two bases, or this fraction of the database.
constexpr std::uint64_t kBasesHeld = 4;
constexpr std::uint64_t kTreeBytesPerHeldByte = 3;

std::uint64_t FileBytesOf(const TableList& files) {
  std::uint64_t bytes = 0;
  for (const auto& file : files) {
    bytes += file->meta().bytes();
  }
  return bytes;
}

bool HasOutgrown(const Version& extended, const Version& current) {
  return FileBytesOf(extended.AllFiles()) >
             kBaseBytesPerTreeByte * FileBytesOf(current.AllFiles()) ||
         extended.range_tombstones().memory_bytes() >
             current.range_tombstones().memory_bytes() + kExtraRangeBytesMax;
}

}  // namespace

BasePlanner::BasePlanner(const ArchiveSetup& setup)
    : savings_max_(static_cast<double>(setup.pace.base_log_bytes)),
      held_bytes_min_(kBasesHeld * setup.pace.base_log_bytes),
      extension_time_max_(
          std::min<std::chrono::seconds>(kExtensionTimeMax, setup.options.retention)),
      budget_(savings_max_) {}

void BasePlanner::NoteInstall(const FlushedTree& tree) {
  if (tree.is_after_bulk_load) {
    Reset();
  }
  if (extended_ == nullptr || tree.flush == nullptr) {
    return;
  }
  const TableList files = tree.version->AllFiles();
  for (const auto& file : files) {
    const TableMeta& meta = file->meta();
    if (std::ranges::any_of(tree.flush->added,
                            [&meta](const auto& added) { return added.table.name == meta.name; })) {
      flushed_.push_back(file);
      budget_ += kOutputBytesPerFlushedByte * static_cast<double>(meta.bytes());
      extension_tables_ += meta.name.is_blob_file() ? 0 : 1;
    }
  }
  VersionEdit flush = *tree.flush;
  flush.removed.clear();  // Tables without entries.
  flush.readers = {kSequenceMax};
  extended_ = extended_->Apply(std::move(flush), nullptr).value_or(nullptr);
  if (extended_ == nullptr || extension_tables_ > kExtensionTablesMax ||
      HasOutgrown(*extended_, *tree.version) ||
      FileBytesOf(flushed_) >
          std::max(held_bytes_min_, FileBytesOf(files) / kTreeBytesPerHeldByte)) {
    Reset();
  }
}

void BasePlanner::Reset() {
  extended_ = nullptr;
  flushed_.clear();
}

std::optional<BasePlan> BasePlanner::PlanExtended(const Version& current,
                                                  const Request& request) const {
  if (extended_ == nullptr || extended_->applied().index != current.applied().index) {
    return std::nullopt;
  }
  std::map<TableName, std::shared_ptr<const TableFile>> on_disk;
  for (const TableList& files : {flushed_, current.AllFiles()}) {
    for (const auto& file : files) {
      on_disk[file->meta().name] = file;
    }
  }
  BasePlan plan{.tree = extended_->Snapshot()};
  for (const VersionEdit::Added& added : plan.tree.added) {
    if (!request.is_uploaded(Describe(added.table.name))) {
      const auto file = on_disk.find(added.table.name);
      if (file == on_disk.end()) {
        return std::nullopt;
      }
      plan.missing.push_back(file->second);
    }
  }
  return plan;
}

BasePlan BasePlanner::Plan(const FlushedTree& current, const Request& request) {
  BasePlan plan{.tree = current.version->Snapshot(), .missing = current.version->AllFiles()};
  const auto tree_bytes = static_cast<double>(FileBytesOf(plan.missing));
  std::erase_if(plan.missing, [&request](const auto& file) {
    return request.is_uploaded(Describe(file->meta().name));
  });
  std::optional<BasePlan> extended = PlanExtended(*current.version, request);
  flushed_.clear();
  if (extended) {
    const double extra = static_cast<double>(FileBytesOf(plan.missing)) -
                         static_cast<double>(FileBytesOf(extended->missing));
    if (extra > std::max(0.0, budget_) && !request.needs_current_tree &&
        request.now - extended_since_ < extension_time_max_ &&
        !HasOutgrown(*extended_, *current.version)) {
      return *std::move(extended);
    }
    budget_ -= extra;
  }
  budget_ = std::clamp(budget_, -tree_bytes, savings_max_);
  extended_ = Version().Apply(plan.tree, nullptr).value_or(nullptr);
  extended_since_ = request.now;
  extension_tables_ = 0;
  return plan;
}

}  // namespace firn
