// SPDX-License-Identifier: Apache-2.0
#include "archive/base_uploader.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "archive/frames.h"
#include "archive/garbage.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {
namespace {

// Uploads leave the other threads to cold reads.
constexpr int kUploadHelpersMax = 3;
// Opening a table reads at least this much.
constexpr std::uint64_t kTableTailBytes = 8 << 10;
constexpr std::chrono::minutes kDamageRecheckInterval{1};

// No scrub reads a table once it is cold. The engine notes the damage that its own reader meets.
Result<void> CheckBeforeUpload(FileSystem& files, const std::string& path, const TableFile& table) {
  Result<void> checked = CheckTableChecksums(files, path, 0);
  if (!checked && checked.error().code == ErrorCode::kCorruption) {
    FIRN_TRY_ASSIGN(const auto opened, table.Open());
    FIRN_TRY(opened->Verify());
  }
  return checked;
}

}  // namespace

BaseUploader::BaseUploader(Dependencies uses, Claimed claimed, LocalRecord record)
    : uses_(std::move(uses)), manifest_(std::move(claimed.manifest)), record_(std::move(record)) {
  for (const ArchivedFile& file : claimed.reusable) {
    uploaded_[file.name] = file;
  }
}

Result<ArchivedFile> BaseUploader::UploadFile(const TableFile& table) {
  FIRN_TRY(uses_.proceed());
  const std::string name = Describe(table.meta().name);
  FIRN_TRY_ASSIGN(const TableSections sections, table.ReadSections());
  const ArchivedFile file{
      .name = name,
      .object = std::string(kTablesPrefix) + SortableNumber(manifest_.number + 1) + "-" +
                std::to_string(manifest_.epoch) + "-" + name,
      .bytes = table.meta().bytes(),
      .tail_bytes = std::min<std::uint64_t>(
          table.meta().bytes(), std::max<std::uint64_t>(sections.tail.size(), kTableTailBytes))};
  const std::string path = JoinPath(uses_.files.directory(), name);
  FIRN_TRY(CheckBeforeUpload(uses_.files, path, table));
  FIRN_TRY_ASSIGN(const auto source, uses_.files.OpenReadable(path));
  const auto read = [&](std::uint64_t offset, std::span<char> out) -> Result<void> {
    FIRN_TRY(uses_.proceed());
    FIRN_TRY_ASSIGN(const std::size_t got, source->Read(offset, out));
    return got == out.size() ? Result<void>() : Error{ErrorCode::kCorruption, path + ": truncated"};
  };
  FIRN_TRY(uses_.store.Put(file.object, {.bytes = file.bytes, .read = read}));
  return file;
}

Result<void> BaseUploader::UploadTables(const CapturedTree& captured) {
  const Version& version = *captured.tree.version;
  TableList missing = version.AllFiles();
  std::erase_if(missing,
                [this](auto& it) { return uploaded_.contains(Describe(it->meta().name)); });
  const std::chrono::nanoseconds now = uses_.setup.scheduler->clock().Now();
  const auto is_damaged = [this](const auto& it) {
    return it->meta().name.number == damaged_->number;
  };
  if (damaged_ && now < damaged_->found_at + kDamageRecheckInterval &&
      std::ranges::any_of(missing, is_damaged)) {
    return damaged_->error;
  }
  Mutex mutex;
  std::atomic<int> helpers = 0;
  const HelperGate gate{
      .try_enter = [&helpers] { return ++helpers <= kUploadHelpersMax || (--helpers, false); },
      .leave = [&helpers] { --helpers; }};
  FIRN_TRY(ForEachInParallel(
      *uses_.setup.scheduler, [] { return kTransferLane.work; }, missing.size(),
      [&](std::size_t index) -> Result<void> {
        Result<ArchivedFile> sent = UploadFile(*missing[index]);
        MutexLock lock(mutex);
        if (!sent && sent.error().code == ErrorCode::kCorruption) {
          damaged_ = {missing[index]->meta().name.number, sent.error(), now};
        }
        FIRN_TRY_ASSIGN(const ArchivedFile file, std::move(sent));
        uploaded_[file.name] = file;
        return {};
      },
      gate));

  VersionEdit edit = version.Snapshot();
  edit.last_sequence = captured.tree.last_sequence;
  if (uses_.change_retention.count() > 0) {
    edit.change_retention = uses_.change_retention;
  }
  ArchiveBase base{.point = {captured.time, captured.tree.last_sequence, version.applied()},
                   .written_at = std::max(captured.time, uses_.confirmed_now()),
                   .tree = Encode(edit),
                   .files = {}};
  for (const VersionEdit::Added& added : edit.added) {
    const auto file = uploaded_.find(Describe(added.table.name));
    FIRN_INVARIANT("I-A1", file != uploaded_.end(), Describe(added.table.name));
    base.files.push_back(file->second);
  }
  pending_ = {.mark = captured.mark, .base = std::move(base)};
  return {};
}

// The manifest that the local record has, unless that is of another archive.
std::uint64_t BaseUploader::OwnManifest() const {
  const bool is_own = record_.url == uses_.store.url() &&
                      record_.database_id == manifest_.database_id &&
                      record_.manifest <= manifest_.number;
  return is_own ? record_.manifest : 0;
}

ArchiveManifest BaseUploader::NextManifest(const RunPlace& place) const {
  ArchiveManifest next = manifest_;
  ++next.number;
  next.base = pending_->base;
  next.base->manifest = next.number;
  next.base->run = place.run;
  next.base->first_piece = place.first_piece;
  next.base->pieces_end = place.pieces_end;
  if (!manifest_.base || manifest_.base->run != place.run) {
    next.runs.push_back({.id = place.run,
                         .first_manifest = next.number,
                         .origin = OwnManifest(),
                         .cause = manifest_.base ? pending_->mark.run.cause : RunCause::kStart});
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
                     manifest.horizon <= std::max(manifest_.horizon, OwnManifest()),
                 manifest.horizon, manifest_.horizon, OwnManifest());
  FIRN_TRY_ASSIGN(const bool is_own,
                  uses_.store.PutOnce(ManifestObject(manifest.number), Encode(manifest)));
  // After a long pause, the number may be free only because a later writer has deleted it.
  FIRN_TRY_ASSIGN(const std::uint64_t newest, FindNewestManifest(uses_.store));
  return is_own && newest <= manifest.number ? Result<void>() : TakenOver(uses_.store);
}

Result<std::optional<LocalRun>> BaseUploader::Commit() {
  const ArchiveSetup& setup = uses_.setup;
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
    const auto now = setup.scheduler->clock().Now();
    is_collection_due_ |= !collected_at_ || now - *collected_at_ >= setup.pace.collection_interval;
    if (is_collection_due_) {
      const UnixTime cutoff = std::min(uses_.confirmed_now(), pending_->base.point.time) -
                              setup.options.retention - setup.pace.collection_interval;
      // Not beyond the local record, whose objects the next open reuses. Damage to an old manifest
      // must not stop archiving.
      const Result<void> advanced = AdvanceHorizon(uses_.store, next, OwnManifest(), cutoff);
      if (!advanced && advanced.error().code != ErrorCode::kCorruption) {
        return advanced.error();
      }
    }
    pending_->manifest = std::move(next);
  }
  const ArchiveManifest& next = *pending_->manifest;
  FIRN_TRY(PutManifest(next));
  LocalRecord record{.database_id = next.database_id,
                     .url = uses_.store.url(),
                     .manifest = next.number,
                     .files = next.base->files};
  FIRN_TRY(WriteLocalRecord(uses_.files, uses_.files.directory(), record));
  record_ = std::move(record);
  manifest_ = *std::exchange(pending_, std::nullopt)->manifest;
  uploaded_.clear();
  for (const ArchivedFile& file : record_.files) {
    uploaded_[file.name] = file;
  }
  uses_.log.Forget(manifest_.base->first_piece);
  uses_.files.NoteArchived(record_.files);
  return std::optional(run);
}

Result<void> BaseUploader::CollectGarbageIfDue() {
  if (!is_collection_due_) {
    return {};
  }
  FIRN_TRY(CollectGarbage(
      uses_.store, *uses_.setup.scheduler,
      {.committed = manifest_, .in_use = uses_.files.ArchivedObjects(), .proceed = uses_.proceed}));
  is_collection_due_ = false;
  collected_at_ = uses_.setup.scheduler->clock().Now();
  return {};
}

Result<void> BaseUploader::NoteClosedAt(const RunPlace& end) {
  record_.common = {.run = end.run, .pieces_end = end.pieces_end, .sequence = end.last_sequence};
  return WriteLocalRecord(uses_.files, uses_.files.directory(), record_);
}

}  // namespace firn
