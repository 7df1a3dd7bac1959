// SPDX-License-Identifier: Apache-2.0
//
// Checks a whole database on request.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "db/compaction/blob_rewrite.h"
#include "db/compaction/version_order.h"
#include "db/directory.h"
#include "db/engine.h"
#include "sstable/blob_file.h"

namespace firn {

namespace {

// Checks that the blob file has every chunk that a table references.
Result<void> CheckReferences(const Version& version, const BlobFile& blob) {
  FIRN_TRY_ASSIGN(const std::vector<std::uint32_t> ordinals, ReadLiveOrdinals(version, blob.id));
  FIRN_TRY_ASSIGN(const TableSections sections, blob.file->ReadSections());
  for (const std::uint32_t ordinal : ordinals) {
    FIRN_TRY(FindChunk(sections, ordinal));
  }
  return {};
}

}  // namespace

Result<std::uint64_t> Engine::Verify() const {
  FIRN_TRY(CheckOpen());
  FIRN_TRY(CheckInvariants());
  if (const auto unrecovered_writes = CurrentViewReference()->unrecovered_writes) {
    return unrecovered_writes->error;
  }
  std::uint64_t bytes = 0;
  const std::shared_ptr<const Version> version = CurrentViewReference()->version;
  for (const auto& file : version->AllFiles()) {
    FIRN_TRY(CheckOpen());
    FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file->Open());
    FIRN_TRY_ASSIGN(const std::uint64_t table_bytes, table->Verify());
    bytes += table_bytes;
  }
  for (const BlobFile& blob : version->blob_files()) {
    FIRN_TRY(CheckOpen());
    FIRN_TRY(CheckReferences(*version, blob));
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
  FIRN_TRY_ASSIGN(DirectoryListing listing, ListDirectory(setup_.files(), setup_.directory));
  std::ranges::sort(listing.tables);
  for (const auto& table : view->version->AllFiles()) {
    if (!std::ranges::binary_search(listing.tables, table->meta().name)) {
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
