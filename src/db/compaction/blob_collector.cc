// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_collector.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "db/compaction/blob_rewrite.h"
#include "db/compaction/plan_fitter.h"
#include "db/compaction/settling.h"
#include "db/tree/engine_setup.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"
#include "format/keyspace.h"

namespace firn {

namespace {

bool IsInOneQuickKeyspace(const TableMeta& table, const EngineSetup& engine) {
  const std::string_view first = table.smallest_key();
  const std::string_view last = table.largest_key();
  const Compression compression = engine.codecs->CodecFor(first, engine.options.compression);
  return (compression == Compression::kLz4 || compression == Compression::kNone) &&
         AreInOneKeyspace(first, last) && (first < kKeyspaceMark) == (last < kKeyspaceMark);
}

// Chunks do not name their keyspace, so this judges by the tables that reference them. A file that
// keyspaces share settles as a whole, which slows no read: LZ4HC decodes like LZ4. Marks all exempt
// files at once, or they would use up the jobs of a brief program. Returns whether `id` is one.
bool ExemptBlobsOfQuickKeyspaces(const Version& version, BlobFileId id, const EngineSetup& engine) {
  const auto files = version.AllFiles();
  std::set<BlobFileId> settling;
  for (const auto& file : files) {
    const auto& uses = file->meta().properties.blob_uses;
    if (!uses.empty() && !IsInOneQuickKeyspace(file->meta(), engine)) {
      for (const BlobUse& use : uses) {
        settling.insert(use.file);
      }
    }
  }
  for (const auto& file : files) {
    if (const TableName& name = file->meta().name;
        name.is_blob_file() && !settling.contains(name.blob)) {
      file->MarkSettled();
    }
  }
  return !settling.contains(id);
}

}  // namespace

Result<void> BlobCollector::MakeRoom(std::uint64_t file_bytes) {
  const std::uint64_t need = file_bytes + kManifestEditBytes;
  if (setup_.FreeBytes() + reserve_.held_bytes() < need) {
    return Error{ErrorCode::kNoSpace, setup_.directory + ": rewriting a blob file needs " +
                                          std::to_string(need) + " bytes"};
  }
  reserve_.MakeRoom(need);
  return {};
}

std::shared_ptr<const TableFile> BlobCollector::FileOf(BlobFileId id) const {
  const std::shared_ptr<const Version> version = tree_.version();
  const BlobFile* const blob = version->blobs().Find(id);
  return blob != nullptr ? blob->file : nullptr;
}

Result<CompactionResult> BlobCollector::Collect(
    const CompactionPlan& plan, const TableOutput::Setup& output,
    const std::function<Result<void>(std::uint64_t)>& pause) {
  std::uint64_t charged = 0;
  const auto pause_at = [&pause, &charged](std::uint64_t written) {
    written = std::max(written, charged);  // Both are estimates.
    return pause(written - std::exchange(charged, written));
  };
  const bool settles = plan.settling != Settling::kNo &&
                       !ExemptBlobsOfQuickKeyspaces(*tree_.version(), plan.blob_file, setup_);
  if (!settles && plan.settling == Settling::kOnly) {
    return CompactionResult{};
  }
  BlobRewriteSetup setup{.output = output,
                         .directory = setup_.directory,
                         .pause = pause_at,
                         .make_room = [this](std::uint64_t bytes) { return MakeRoom(bytes); },
                         .recompressed = plan.recompressed,
                         .settles_lz4 = settles && setup_.Uses(Compression::kDense),
                         .settles_zstd = settles && setup_.Uses(Compression::kZstd),
                         .stays_dense = setup_.UsesDenseBlocks()};
  // The probe judges chunks by the codec that they have, and not by the one that they get.
  const bool probes = settles && plan.recompressed.empty();
  const std::shared_ptr<const TableFile> file = probes ? FileOf(plan.blob_file) : nullptr;
  if (const Result<bool> gains = file != nullptr ? IsWorthSettling(*file, setup) : true;
      !gains || !*gains) {
    gains ? MarkSettledWithAlike(*file, *tree_.version()) : file->MarkSettled();
    if (plan.settling == Settling::kOnly) {
      return CompactionResult{};
    }
    setup.settles_lz4 = setup.settles_zstd = false;
  }
  FIRN_TRY_ASSIGN(CompactionOutcome outcome,
                  RewriteBlobFile(tree_.version(), plan.blob_file, setup));
  FIRN_TRY(tree_.Install({.edit = std::move(outcome.edit)}));
  return outcome.result;
}

}  // namespace firn
