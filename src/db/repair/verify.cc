// SPDX-License-Identifier: Apache-2.0
#include "db/repair/verify.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/check.h"
#include "db/compaction/blob_rewrite.h"
#include "db/compaction/version_order.h"
#include "db/directory/directory.h"
#include "sstable/blob_file.h"
#include "sstable/table_scan.h"

namespace firn {

namespace {

// Estimates the read buffer, a block as stored and as decoded, and the filter and index.
std::size_t MemoryToVerify(const TableMeta& table) {
  const TableProperties& properties = table.properties;
  const std::uint64_t block_bytes = (properties.key_bytes + properties.value_bytes) /
                                    std::max<std::uint64_t>(1, properties.block_count);
  return Table::Scan::kReadBytes + 2 * block_bytes + table.EstimatedOpenBytes();
}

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

Result<std::uint64_t> VerifyTables(const EngineState& state) {
  if (const auto follow_error = state.view()->follow_error) {
    return *follow_error;
  }
  const std::shared_ptr<const Version> version = state.view()->version;
  const TableList files = version->AllFiles();
  FileJobs jobs{.count = files.size() + version->blob_files().size()};
  for (const auto& file : files) {
    jobs.total_bytes += file->meta().bytes();
    jobs.memory_bytes = std::max(jobs.memory_bytes, MemoryToVerify(file->meta()));
  }
  std::atomic<std::uint64_t> bytes = 0;
  FIRN_TRY(RunFileJobs(state.file_job_limits(), jobs, [&](std::size_t index) -> Result<void> {
    FIRN_TRY(state.CheckOpen());
    if (index >= files.size()) {
      return CheckReferences(*version, version->blob_files()[index - files.size()]);
    }
    // An open table has its filter and index in memory, but a checkpoint takes those in the file.
    FIRN_TRY_ASSIGN(TableSections sections, files[index]->ReadSections());
    FIRN_TRY_ASSIGN(const std::uint64_t table_bytes, Table::Make(std::move(sections))->Verify());
    bytes += table_bytes;
    return {};
  }));
  Result<void> ordered = CheckVersionOrder(
      {.version = *version, .open = [](const TableFile& table) { return table.Open(); }});
  if (ordered) {
    // Reads took the archive's bytes in place of damaged ones, but only a writer heals the file.
    if (std::optional<Error> damage = state.tree.damage().First(*version);
        damage && state.setup.options.read_only && state.tree.tables().tier() != nullptr) {
      return *std::move(damage);
    }
    return bytes.load();
  }
  // Tables report their own damage, so without any the order is wrong.
  if (ordered.error().code == ErrorCode::kCorruption && state.tree.damage().empty()) {
    state.tree.damage().NoteOther(ordered.error());
  }
  return std::move(ordered).error();
}

Result<void> CheckView(const View& view) {
  for (std::size_t i = 1; i < view.frozen_newest_first.size(); ++i) {
    if (view.frozen_newest_first[i].ticket >= view.frozen_newest_first[i - 1].ticket) {
      return Error{ErrorCode::kCorruption, "frozen memtables are out of order"};
    }
  }
  return view.version->CheckInvariants();
}

Result<void> CheckDirectory(const EngineState& state) {
  const std::shared_ptr<const View> view = state.view();
  FIRN_TRY_ASSIGN(DirectoryListing listing,
                  ListDirectory(state.setup.files(), state.setup.directory));
  std::ranges::sort(listing.tables);
  for (const auto& table : view->version->AllFiles()) {
    if (!std::ranges::binary_search(listing.tables, table->meta().name) &&
        table->place() != TablePlace::kCold) {
      Error missing{ErrorCode::kCorruption, state.tree.PathOf(table->meta().name) + ": missing"};
      table->NoteDamage(missing);
      if (table->place() == TablePlace::kLocal) {
        return missing;
      }
    }
  }
  return {};
}

}  // namespace firn
