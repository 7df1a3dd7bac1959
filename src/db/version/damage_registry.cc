// SPDX-License-Identifier: Apache-2.0
#include "db/version/damage_registry.h"

#include <algorithm>

#include "db/version/version.h"

namespace firn {

bool DamageRegistry::Finding::Affects(const Version& version) const {
  bool affects = !table;
  version.ForEachFile([&](int, const TableMeta& live) { affects |= live.name.number == table; });
  return affects;
}

void DamageRegistry::Note(std::optional<TableNumber> table, const Error& error) {
  MutexLock lock(mutex_);
  if (std::ranges::find(findings_, table, &Finding::table) == findings_.end()) {
    findings_.push_back({.table = table, .error = {ErrorCode::kCorruption, error.context}});
    is_empty_.store(false, std::memory_order_release);
    housekeeping_->Wake();
  }
}

void DamageRegistry::ForgetTable(TableNumber table) {
  MutexLock lock(mutex_);
  std::erase_if(findings_, [table](const Finding& finding) { return finding.table == table; });
  is_empty_.store(findings_.empty(), std::memory_order_release);
}

std::optional<Error> DamageRegistry::OfTable(TableNumber table) const {
  if (empty()) {
    return std::nullopt;
  }
  MutexLock lock(mutex_);
  const auto found = std::ranges::find(findings_, std::optional(table), &Finding::table);
  return found == findings_.end() ? std::nullopt : std::optional(found->error);
}

std::optional<Error> DamageRegistry::First(const Version& version) const {
  MutexLock lock(mutex_);
  for (const Finding& finding : findings_) {
    if (finding.Affects(version)) {
      return finding.error;
    }
  }
  return std::nullopt;
}

std::vector<Error> DamageRegistry::TakeUnreported(const Version& version) {
  MutexLock lock(mutex_);
  std::vector<Error> errors;
  for (Finding& finding : findings_) {
    if (!finding.is_reported && finding.Affects(version)) {
      finding.is_reported = true;
      errors.push_back(finding.error);
    }
  }
  return errors;
}

}  // namespace firn
