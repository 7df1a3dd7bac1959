// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/salvager.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/compaction/salvage.h"
#include "db/compaction/transient_error.h"
#include "db/tree/engine_setup.h"
#include "db/tree/event_log.h"
#include "db/tree/tree.h"

namespace firn {
namespace {

// Retry delay for a salvage that failed to read or ran out of space.
constexpr std::chrono::minutes kSalvageRetryDelay{1};

}  // namespace

bool Salvager::NoteDamage(const Error& error, std::span<const TableNumber> inputs) {
  if (error.code != ErrorCode::kCorruption) {
    return false;
  }
  const std::shared_ptr<const Version> version = tree_.version();
  MutexLock lock(mutex_);
  const std::size_t before = damaged_.size();
  std::string names;
  for (int level = 0; level <= version->deepest_level(); ++level) {
    for (const auto& table : version->tables(level)) {
      const TableNumber number = table->meta().name.number;
      if (table->damaged() && std::ranges::find(inputs, number) != inputs.end()) {
        damaged_.emplace(number, setup_.Now());
        names += " " + Describe(table->meta().name);
      }
    }
  }
  if (damaged_.size() == before) {
    return false;
  }
  events_.Report(
      {.kind = Event::Kind::kDamaged, .text = "compactions skip damaged tables:" + names});
  return true;
}

bool Salvager::has_damaged_tables() const {
  MutexLock lock(mutex_);
  return !damaged_.empty();
}

std::optional<CompactionPlan> Salvager::Pick(int first_level, int last_level,
                                             std::span<const PlanBounds> running) const {
  MutexLock lock(mutex_);
  if (damaged_.empty()) {
    return std::nullopt;
  }
  const std::shared_ptr<const Version> version = tree_.version();
  for (int level = first_level; level <= last_level; ++level) {
    for (const auto& table : version->tables(level)) {
      const auto found = damaged_.find(table->meta().name.number);
      const auto conflicts = [&](const PlanBounds& other) {
        return other.ConflictsWith({level, level, RangeOf({&table, 1})});
      };
      if (found != damaged_.end() && found->second <= setup_.Now() &&
          std::ranges::none_of(running, conflicts)) {
        return CompactionPlan{.kind = PlanKind::kSalvage,
                              .inputs = {{.level = level, .tables = {table}}},
                              .target_level = level};
      }
    }
  }
  return std::nullopt;
}

Result<CompactionResult> Salvager::Run(const CompactionPlan& plan, TableOutput::Setup output,
                                       const std::function<Result<void>()>& pause) {
  const CompactionInput& input = plan.inputs.front();
  const TableMeta& table = input.tables.front()->meta();
  output.range_deletes_applied_to = table.range_deletes_applied_to;
  Result<SalvageOutcome> tried = SalvageTable(
      table, input.level, {.output = output, .directory = setup_.directory, .pause = pause});
  if (!tried && IsTransient(tried.error())) {
    tried = SalvageOutcome{.edit = std::nullopt, .unreadable = tried.error()};
  }
  FIRN_TRY_ASSIGN(SalvageOutcome outcome, std::move(tried));
  CompactionResult result;
  if (!outcome.edit) {
    const bool is_transient =
        outcome.unreadable->code == ErrorCode::kIo || IsTransient(*outcome.unreadable);
    MutexLock lock(mutex_);
    damaged_[table.name.number] =
        is_transient ? setup_.Now() + kSalvageRetryDelay : std::chrono::nanoseconds::max();
    return result;
  }
  result = {.tables_merged = 1,
            .tables_written = outcome.edit->added.size(),
            .bytes_read = table.bytes()};
  for (const VersionEdit::Added& added : outcome.edit->added) {
    result.bytes_written += added.table.bytes();
  }
  FIRN_TRY(tree_.Install({.edit = *std::move(outcome.edit)}));
  MutexLock lock(mutex_);
  damaged_.erase(table.name.number);
  return result;
}

}  // namespace firn
