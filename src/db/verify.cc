// SPDX-License-Identifier: Apache-2.0
//
// Checks a whole database on request.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "db/compaction/version_order.h"
#include "db/directory.h"
#include "db/engine.h"

namespace firn {

Result<std::uint64_t> Engine::Verify() const {
  FIRN_TRY(CheckOpen());
  FIRN_TRY(CheckInvariants());
  if (const auto unrecovered_writes = CurrentViewReference()->unrecovered_writes) {
    return unrecovered_writes->error;
  }
  std::uint64_t bytes = 0;
  const std::shared_ptr<const Version> version = CurrentViewReference()->version;
  for (const auto& file : version->AllTables()) {
    FIRN_TRY(CheckOpen());
    FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file->Open());
    FIRN_TRY_ASSIGN(const std::uint64_t table_bytes, table->Verify());
    bytes += table_bytes;
  }
  Result<void> ordered = CheckVersionOrder(
      {.version = *version, .open = [](const TableFile& table) { return table.Open(); }});
  if (ordered) {
    return bytes;
  }
  // Tables report their own damage, so without any the order is wrong.
  if (ordered.error().code == ErrorCode::kCorruption && tree_.damage().empty()) {
    tree_.damage().NoteOther(ordered.error());
  }
  return std::move(ordered).error();
}

Result<void> Engine::CheckInvariants() const {
  const std::shared_ptr<const View> view = CurrentViewReference();
  FIRN_TRY(view->version->CheckInvariants());
  FIRN_TRY_ASSIGN(const DirectoryListing listing, ListDirectory(setup_.files(), setup_.directory));
  for (const auto& table : view->version->AllTables()) {
    if (std::ranges::find(listing.tables, table->meta().name) == listing.tables.end()) {
      Error missing{ErrorCode::kCorruption, tree_.PathOf(table->meta().name) + ": missing"};
      tree_.damage().NoteTable(table->meta().name.number, missing);
      return missing;
    }
  }
  for (std::size_t i = 1; i < view->frozen_newest_first.size(); ++i) {
    if (view->frozen_newest_first[i].ticket >= view->frozen_newest_first[i - 1].ticket) {
      return Error{ErrorCode::kCorruption, "frozen memtables are out of order"};
    }
  }
  return {};
}

}  // namespace firn
