// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/replay.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

// A base without a time has the wall clock's. If that is later than this machine's, either clock
// may be wrong. So only the earlier is confirmed, and a correction of this one is no downtime.
TimeRecord TimeOfBase(const ArchiveBase& base, const VersionEdit& tree, const Clock& clock) {
  if (tree.time) {
    return *tree.time;
  }
  const UnixTime now = clock.UnixNow();
  TimeRecord time = TimeRecord::OfWallTime(std::min(base.written_at, now));
  if (now + kClockTolerance < base.written_at) {
    time.stepped = now - base.written_at;
    time.wall_state = TimeRecord::Wall::kBehind;
  }
  return time;
}

bool IsEarlierThan(const TimeRecord& record, UnixTime now, const Clock& clock) {
  return ElapsedTime(clock, record).Now() + kClockTolerance < now;
}

Result<VersionEdit> DecodeTree(const ArchiveStore& store, const ArchiveManifest& manifest) {
  const ArchiveBase& base = *manifest.base;
  Result<VersionEdit> tree = DecodeVersionEdit(base.tree);
  if (!tree) {
    return store.At(ManifestObject(manifest.number), tree.error());
  }
  const auto is_same = [](const VersionEdit::Added& added, const ArchivedFile& file) {
    return Describe(added.table.name) == file.name && added.table.bytes() == file.bytes;
  };
  if (tree->last_sequence != base.point.sequence ||
      !std::ranges::equal(tree->added, base.files, is_same)) {
    return store.At(ManifestObject(manifest.number),
                    {ErrorCode::kCorruption, "its tree does not match its files"});
  }
  tree->readers = {kSequenceMax};
  return tree;
}

Result<void> Replay::WriteTree(VersionEdit tree, const std::optional<TimeRecord>& time) {
  versions_ =
      VersionSet::Fresh(environment_.files, directory_,
                        std::make_shared<TableDirectory>(environment_.files, directory_, nullptr));
  versions_->set_time(time);
  tree.time.reset();
  return versions_->StartManifestFrom(tree);
}

// After a crash, the change log skips sequences. That must happen after the replay, not before.
Result<void> Replay::OpenEngine() {
  FIRN_TRY(versions_->NoteCleanEnd({.segment = {1}, .last_sequence = point_.sequence}));
  const Options options{.create_if_missing = false,
                        .wal = false,
                        .auto_compaction = false,
                        .keep_changes_for = versions_->change_retention()};
  versions_.reset();
  FIRN_TRY_ASSIGN(engine_, Engine::Open(environment_, directory_, options));
  return {};
}

Result<void> Replay::Apply(const ArchivedRecord& record) {
  if (record.first <= point_.sequence) {
    return {};
  }
  if (engine_ == nullptr) {
    FIRN_TRY(OpenEngine());
  }
  if (record.first <= engine_->LatestSequence()) {
    return Error{ErrorCode::kIo, directory_ + ": cannot record where the replay starts"};
  }
  point_.set_stamp(std::max(point_.stamp(), record.stamp));
  point_.sequence = record.last;
  point_.applied.index = record.applied_index;
  point_.applied.state = record.applied_state;
  if (environment_.retention && !retains_history_) {  // It may have been enabled since the base.
    FIRN_TRY_ASSIGN(Retention retention, environment_.retention(point_.applied));
    retains_history_ = !retention.prefix.empty();
    if (retains_history_ &&
        !environment_.retention(engine_->Applied()).value_or(Retention{}).Keeps(retention.prefix)) {
      engine_->for_replica().SetRetention(std::move(retention));
    }
  }
  const ReplicaWrite replica{.first_sequence = record.first, .state = record.applied_state};
  CommitRequest request;
  request.operations = record.operations;
  request.replica = &replica;
  request.is_replayed = true;
  return engine_->Write(request, {.applied_index = record.applied_index});
}

Result<StatePoint> Replay::Finish() {
  versions_.reset();
  if (engine_ != nullptr) {
    FIRN_TRY(std::exchange(engine_, nullptr)->Close());
  }
  return point_;
}

}  // namespace firn
