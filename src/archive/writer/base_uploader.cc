// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/base_uploader.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <vector>

#include "archive/cold/untracked_read_scope.h"
#include "archive/format/chain_order.h"
#include "archive/format/frames.h"
#include "base/check.h"
#include "base/mutex.h"
#include "db/version/damage.h"

namespace firn {
namespace {

// Opening a table reads at least this much.
constexpr std::uint64_t kTableTailBytes = 8 << 10;
constexpr std::chrono::minutes kDamageRecheckInterval{1};

}  // namespace

BaseUploader::BaseUploader(Dependencies uses, Claimed claimed)
    : uses_(std::move(uses)),
      manifest_(std::move(claimed.manifest)),
      next_number_(manifest_.number + 1),
      authorship_(std::move(claimed.authorship)),
      first_run_(claimed.seal.run),
      known_pieces_{claimed.seal},
      listed_(std::move(claimed.listed)) {
  if (claimed.surveyed_piece) {
    known_pieces_.push_back(*claimed.surveyed_piece);
  }
  if (const LocalRecord& record = uses_.record.current;
      record.IsOf(uses_.store.url(), manifest_.database_id)) {
    own_manifest_ = std::min(record.manifest, manifest_.number);
  }
  for (const ArchivedFile& file : claimed.uploaded) {
    uploaded_[file.name] = file;
  }
  NoteLost(claimed.lost);
}

void BaseUploader::NoteLost(const LostTables& lost) {
  for (const ArchivedFile& file : lost.missing) {
    uploaded_.erase(file.name);
    missing_[file.name] = file;
  }
  for (const ArchivedFile& file : lost.damaged) {
    uploaded_.erase(file.name);
    missing_.erase(file.name);
  }
  if (pending_ && !pending_->manifest) {
    pending_.reset();
  }
  AllowEviction();
}

void BaseUploader::PrependHistory(const ArchiveManifest& earlier) {
  manifest_.runs.front().cause = RunCause::kRepair;
  manifest_.runs.insert(manifest_.runs.begin(), earlier.runs.begin(), earlier.runs.end());
  manifest_.revived.insert(manifest_.revived.begin(), earlier.revived.begin(),
                           earlier.revived.end());
  // The claim has inferred these from the log.
  std::erase_if(manifest_.rewinds,
                [&earlier](const Rewind& it) { return it.piece <= earlier.epoch; });
  manifest_.rewinds.insert(manifest_.rewinds.begin(), earlier.rewinds.begin(),
                           earlier.rewinds.end());
  manifest_.horizon = earlier.horizon;
}

void BaseUploader::AllowEviction() {
  std::vector<ArchivedFile> intact = uses_.record.current.files;
  std::erase_if(intact, [this](const ArchivedFile& file) {
    return !HasObject(file) || NumberAfter(kTablesPrefix, file.object) > manifest_.number;
  });
  std::ranges::copy_if(listed_, std::back_inserter(intact),
                       [this](const ArchivedFile& file) { return HasObject(file); });
  uses_.files.NoteArchived(intact);
}

// To copy all borrowed tables takes as long as the data is large, and new tables cannot leave the
// disk before they are uploaded. So each round uploads all new tables, and a part of the borrowed
// ones. That part is as large as the new tables, so that no rate of writes starves the copy.
TableList BaseUploader::ChooseRound(const TableList& missing) const {
  constexpr std::uint64_t kRoundBytesMax = std::uint64_t{1} << 30;
  TableList round;
  TableList borrowed;
  std::uint64_t new_bytes = 0;
  for (const auto& table : missing) {
    const bool is_borrowed = uses_.files.IsBorrowed(table->meta().name);
    (is_borrowed ? borrowed : round).push_back(table);
    new_bytes += is_borrowed ? 0 : table->meta().bytes();
  }
  const std::uint64_t limit = uses_.files.local_bytes_max();
  const std::uint64_t budget =
      std::max(new_bytes, limit > 0 ? std::min(limit / 4, kRoundBytesMax) : kRoundBytesMax);
  std::uint64_t bytes = 0;
  for (auto table = borrowed.begin(); table != borrowed.end() && bytes <= budget; ++table) {
    round.push_back(*table);
    bytes += (*table)->meta().bytes();
  }
  return round;
}

// The list keeps the round's progress across a restart, and lets its tables leave the disk (I-A4).
Result<void> BaseUploader::EndRound(const Version& version) {
  std::map<std::string, ArchivedFile> live;
  std::vector<ArchivedFile> listed;
  version.ForEachFile([&](int, const TableMeta& table) {
    if (const auto file = uploaded_.find(Describe(table.name)); file != uploaded_.end()) {
      live.insert(*file);
      listed.push_back(file->second);
    }
  });
  FIRN_TRY(uses_.files.WriteList(listed));
  uploaded_ = std::move(live);
  listed_ = std::move(listed);
  AllowEviction();
  return {};
}

Result<std::vector<ArchivedFile>> BaseUploader::Provide(const TableSet& tables) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  std::vector<TableName> lacking = tables.names;
  std::erase_if(lacking, [this](const TableName& name) { return IsUploaded(Describe(name)); });
  Mutex mutex;
  FIRN_TRY(TransferInBackground(
      *uses_.setup.scheduler, lacking.size(), [&](std::size_t index) -> Result<void> {
        const UntrackedReadScope untracked;
        FIRN_TRY(uses_.proceed());
        FIRN_TRY_ASSIGN(const auto source, tables.open(lacking[index]));
        const TableInput input{Describe(lacking[index]), source};
        FIRN_TRY(CheckTableChecksums(input));
        FIRN_TRY_ASSIGN(const TableSections sections,
                        ReadTableSections(input, std::make_shared<BlockCache>(kCacheBytes)));
        FIRN_TRY_ASSIGN(const std::uint64_t bytes, source->Size());
        const auto former = missing_.find(input.name);
        const ArchivedFile file = former != missing_.end()
                                      ? former->second
                                      : NewObject(lacking[index], bytes, sections.tail.size());
        FIRN_TRY(PutTable(file, *source));
        MutexLock lock(mutex);
        uploaded_[file.name] = file;
        return {};
      }));
  std::vector<ArchivedFile> files;
  files.reserve(tables.names.size());
  for (const TableName& name : tables.names) {
    files.push_back(uploaded_.at(Describe(name)));
  }
  return files;
}

std::vector<std::string> BaseUploader::ObjectsInUse() const {
  std::vector<std::string> objects = uses_.files.ArchivedObjects();
  for (const auto& [name, file] : uploaded_) {
    objects.push_back(file.object);
  }
  return objects;
}

// With its former name, a missing object also repairs the earlier bases.
Result<ArchivedFile> BaseUploader::ObjectFor(const TableFile& table) const {
  const std::string name = Describe(table.meta().name);
  if (const auto former = missing_.find(name); former != missing_.end()) {
    return former->second;
  }
  FIRN_TRY_ASSIGN(const TableSections sections, table.ReadSections());
  return NewObject(table.meta().name, table.meta().bytes(), sections.tail.size());
}

ArchivedFile BaseUploader::NewObject(const TableName& table, std::uint64_t bytes,
                                     std::uint64_t tail_bytes) const {
  const std::string name = Describe(table);
  return {.name = name,
          .object = std::string(kTablesPrefix) + SortableNumber(next_number_) + "-" +
                    std::to_string(static_cast<std::uint32_t>(manifest_.writer)) + "-" + name,
          .bytes = bytes,
          .tail_bytes = std::min(bytes, std::max(tail_bytes, kTableTailBytes))};
}

Result<ArchivedFile> BaseUploader::UploadFile(const TableFile& table) {
  const UntrackedReadScope untracked;
  FIRN_TRY(uses_.proceed());
  FIRN_TRY_ASSIGN(const ArchivedFile file, ObjectFor(table));
  if (missing_.contains(file.name) && uses_.store.GetExactly(file.object, file.bytes - 1, 1)) {
    return file;  // The missing object is back in the store.
  }
  FIRN_TRY_ASSIGN(const auto source, table.OpenFile());
  if (Result<void> checked = CheckTableChecksums({file.name, source}); !checked) {
    if (checked.error().code == ErrorCode::kCorruption) {
      table.NoteDamage(checked.error());
    }
    return checked.error();
  }
  FIRN_TRY(PutTable(file, *source));
  return file;
}

Result<void> BaseUploader::PutTable(const ArchivedFile& file, const ReadableFile& source) {
  const std::string path = JoinPath(uses_.files.directory(), file.name);
  const auto read = [&](std::uint64_t offset, std::span<char> out) -> Result<void> {
    FIRN_TRY(uses_.proceed());
    FIRN_TRY_ASSIGN(const std::size_t got, source.Read(offset, out));
    return got == out.size() ? Result<void>() : Error{ErrorCode::kCorruption, path + ": truncated"};
  };
  FIRN_TRY(uses_.store.Put(file.object, {.bytes = file.bytes, .read = read}));
  uses_.files.NoteUploaded(file);
  return {};
}

Result<void> BaseUploader::UploadUncommitted() {
  const std::vector<ArchivedTables::Upload> uploads = uses_.files.UncommittedUploads();
  Mutex mutex;
  return TransferInBackground(
      *uses_.setup.scheduler, uploads.size(), [&](std::size_t index) -> Result<void> {
        FIRN_TRY(uses_.proceed());
        const auto& [table, source] = uploads[index];
        const ArchivedFile file = NewObject(table.name, table.bytes, table.tail_bytes);
        const UntrackedReadScope untracked;
        const Result<void> checked = CheckTableChecksums({file.name, source});
        if (Result<void> sent = checked ? PutTable(file, *source) : checked; !sent) {
          // The load may have been discarded meanwhile, which is no failure of the archive.
          return uses_.files.IsDeleted(table.name) ? Result<void>() : sent;
        }
        MutexLock lock(mutex);
        uploaded_[file.name] = file;
        return {};
      });
}

// Such a table passes its checksums, but no restore that needs it succeeds. So it must not end a
// history that is whole (I-A8).
Result<void> BaseUploader::RefuseLostBlocks(const CapturedTree& captured) const {
  const auto has_lost = [](const auto& table) { return HoldsLostBlocks(table->meta().properties); };
  const auto is_damaged = [this](const ArchivedFile& file) {
    return uses_.record.current.proof.damaged.contains(file.object);
  };
  const auto lost = std::ranges::find_if(captured.plan.missing, has_lost);
  if (lost == captured.plan.missing.end() || !manifest_.base || captured.is_repair ||
      std::ranges::any_of(manifest_.base->files, is_damaged) ||
      std::ranges::any_of(captured.tree.version->AllFiles(), [&](const auto& table) {
        return has_lost(table) && IsUploaded(Describe(table->meta().name));
      })) {
    return {};
  }
  return Error{ErrorCode::kCorruption,
               Describe((*lost)->meta().name) +
                   ": has lost blocks, so no more tables are archived: restore the archive"};
}

Result<void> BaseUploader::UploadTables(const CapturedTree& captured) {
  FIRN_TRY(RefuseLostBlocks(captured));
  const Version& version = *captured.tree.version;
  const TableList missing = ChooseRound(captured.plan.missing);
  const std::chrono::nanoseconds now = uses_.setup.scheduler->clock().Now();
  const auto is_damaged = [this](const auto& it) {
    return it->meta().name.number == damaged_->number;
  };
  if (damaged_ && now < damaged_->found_at + kDamageRecheckInterval &&
      std::ranges::any_of(missing, is_damaged)) {
    return damaged_->error;
  }
  const std::size_t uploaded_before = uploaded_.size();
  Mutex mutex;
  Result<void> transferred = TransferInBackground(
      *uses_.setup.scheduler, missing.size(), [&](std::size_t index) -> Result<void> {
        Result<ArchivedFile> sent = UploadFile(*missing[index]);
        MutexLock lock(mutex);
        if (!sent && sent.error().code == ErrorCode::kCorruption) {
          damaged_ = {missing[index]->meta().name.number, sent.error(), now};
        }
        FIRN_TRY_ASSIGN(const ArchivedFile file, std::move(sent));
        uploaded_[file.name] = file;
        return {};
      });
  // New tables must leave the disk even while a borrowed one cannot be read.
  const bool is_partial = !transferred || missing.size() < captured.plan.missing.size();
  if (is_partial && uploaded_.size() > uploaded_before && uses_.files.is_borrowing()) {
    FIRN_TRY(EndRound(version));
  }
  if (is_partial) {
    return transferred;
  }
  FIRN_TRY(UploadUncommitted());

  VersionEdit edit = captured.plan.tree;
  edit.last_sequence = captured.tree.last_sequence;
  if (uses_.change_retention.count() > 0) {
    edit.change_retention = uses_.change_retention;
  }
  FIRN_TRY_ASSIGN(const UnixTime written_at, uses_.clock.Now());
  ArchiveBase base{.point = {.sequence = captured.tree.last_sequence, .applied = version.applied()},
                   .written_at = written_at,
                   .tree = Encode(edit),
                   .files = {}};
  base.point.set_stamp(captured.mark.stamp);
  for (const VersionEdit::Added& added : edit.added) {
    const auto file = uploaded_.find(Describe(added.table.name));
    FIRN_INVARIANT("I-A1", file != uploaded_.end(), Describe(added.table.name));
    base.files.push_back(file->second);
  }
  pending_ = {.mark = captured.mark, .base = std::move(base)};
  return {};
}

ArchiveManifest BaseUploader::NextManifest(const RunPlace& place) const {
  ArchiveManifest next = manifest_;
  next.number = next_number_;
  next.base = pending_->base;
  next.base->manifest = next.number;
  next.base->run = place.run;
  next.base->first_piece = place.first_piece;
  next.base->pieces_end = place.pieces_end;
  const bool starts_run = !manifest_.base || manifest_.base->run != place.run;
  if (starts_run &&
      !OpenExtendsChain(uses_.store, manifest_, *next.base, own_manifest_, known_pieces_)) {
    AddRun(next,
           {.id = place.run,
            .first_manifest = next.number,
            .origin = own_manifest_,
            .cause = manifest_.base ? pending_->mark.run.cause : RunCause::kStart},
           manifest_.base && manifest_.base->run >= first_run_);
  }
  std::set<std::string_view> previous;
  if (manifest_.base) {
    for (const ArchivedFile& file : manifest_.base->files) {
      previous.insert(file.object);
    }
  }
  for (const ArchivedFile& file : next.base->files) {
    if (NumberAfter(kTablesPrefix, file.object) < next.number && !previous.contains(file.object)) {
      next.revived.push_back({.manifest = next.number, .object = file.object});
    }
  }
  return next;
}

Result<void> BaseUploader::PutManifest(const ArchiveManifest& manifest) {
  FIRN_INVARIANT("I-A1", uses_.log.PlaceOf(pending_->mark, {}).has_value(), pending_->mark.ticket);
  FIRN_INVARIANT("I-A2", manifest.base->point.sequence >= pending_->mark.run.start,
                 manifest.base->point.sequence, pending_->mark.run.start);
  FIRN_INVARIANT("I-A3",
                 manifest.horizon >= manifest_.horizon &&
                     manifest.horizon <= std::max(manifest_.horizon, own_manifest_),
                 manifest.horizon, manifest_.horizon, own_manifest_);
  const std::string object = ManifestObject(manifest.number);
  FIRN_TRY_ASSIGN(const bool is_own, uses_.store.PutOnce(object, Encode(manifest)));
  // After a long pause, the number may be free only because a later writer has deleted it.
  FIRN_TRY_ASSIGN(const std::uint64_t newest, FindNewestManifest(uses_.store));
  if (is_own && newest <= manifest.number) {
    return {};
  }
  FIRN_TRY(SurveyOwnArchive(uses_.store, authorship_));
  next_number_ = std::max(newest, manifest.number) + 1;
  pending_->manifest.reset();
  return uses_.store.At(object,
                        {ErrorCode::kCorruption, "a damaged or stray manifest is in its way"});
}

// The record comes first. So after a crash, no manifest of this writer is newer than the record.
Result<void> BaseUploader::RecordAhead(const ArchiveManifest& next) {
  LocalRecord record = uses_.record.current;
  record.database_id = next.database_id;
  record.url = uses_.store.url();
  record.manifest = next.number;
  record.files = next.base->files;
  // A load that was committed after the capture is not in this base either.
  std::set<std::string_view> named;
  for (const ArchivedFile& file : next.base->files) {
    named.insert(file.name);
  }
  for (ArchivedFile& file : uses_.files.UploadedByLoads()) {
    if (!named.contains(file.name)) {
      record.files.push_back(std::move(file));
    }
  }
  record.lineage.log_end = uses_.log.pieces_end();
  record.lineage.newest_manifest = next.number - 1;
  record.unarchived_since = {};
  return uses_.record.Replace(std::move(record));
}

Result<std::optional<LocalRun>> BaseUploader::Commit(std::uint64_t horizon) {
  const LocalRun run = pending_->mark.run;
  if (!pending_->manifest) {
    const bool has_left = uses_.log.HasLeft(run);
    const auto place = uses_.log.PlaceOf(pending_->mark, pending_->base.point.sequence);
    if (!place) {
      if (has_left) {
        pending_.reset();
      }
      return std::optional<LocalRun>();
    }
    ArchiveManifest next = NextManifest(*place);
    SetHorizon(next, std::max(horizon, next.horizon));
    FIRN_TRY(RecordAhead(next));
    pending_->manifest = std::move(next);
  }
  FIRN_TRY(uses_.files.DeleteLists());
  FIRN_TRY(PutManifest(*pending_->manifest));
  listed_.clear();
  manifest_ = *std::exchange(pending_, std::nullopt)->manifest;
  own_manifest_ = uses_.record.current.lineage.newest_manifest = next_number_++;
  std::map<std::string, ArchivedFile> uploaded;
  std::map<std::string, ArchivedFile> missing;
  for (const ArchivedFile& file : uses_.record.current.files) {
    if (IsUploaded(file.name)) {
      uploaded[file.name] = file;
    } else {  // It was lost while the base was pending.
      missing.insert(missing_.extract(file.name));
    }
  }
  uploaded_ = std::move(uploaded);
  missing_ = std::move(missing);
  uses_.log.Forget(manifest_.base->first_piece);
  AllowEviction();
  return std::optional(run);
}

}  // namespace firn
