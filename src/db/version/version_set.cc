// SPDX-License-Identifier: Apache-2.0
#include "db/version/version_set.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "db/version/edit_checks.h"
#include "db/version/sync_mark.h"

namespace firn {

namespace {

// A manifest up to this size is carried over into the next, so that a young database's full history
// can be inspected.
constexpr std::uint64_t kHistoryBytesMax = std::uint64_t{256} << 10;

ClockRecord ClockRecordOf(const TimeRecord& time) {
  const UnixTime wall = std::max(std::chrono::floor<UnixTime>(time.wall()), UnixTime{0});
  return {.confirmed = std::min(std::chrono::floor<UnixTime>(time.confirmed), wall),
          .unconfirmed = wall};
}

// Without SUPER, the manifest is all that relates the stored times to the wall clock. It has no
// record while the clock is right, because 0.6.0 rejects one.
bool MustLog(const TimeRecord& time, const std::optional<TimeRecord>& logged) {
  constexpr std::chrono::minutes kErrorMax{1};
  return std::chrono::abs(time.offset - (logged ? logged->offset : UnixTime{0})) > kErrorMax;
}

VersionEdit EditOf(const TimeRecord& time) {
  VersionEdit edit;
  edit.time = time;
  return edit;
}

}  // namespace

VersionSet::VersionSet(std::shared_ptr<FileSystem> files, std::string directory,
                       std::shared_ptr<TableDirectory> tables)
    : files_(std::move(files)), directory_(std::move(directory)), tables_(std::move(tables)) {}

std::unique_ptr<VersionSet> VersionSet::Fresh(std::shared_ptr<FileSystem> files,
                                              std::string directory,
                                              std::shared_ptr<TableDirectory> tables) {
  return std::unique_ptr<VersionSet>(
      new VersionSet(std::move(files), std::move(directory), std::move(tables)));
}

Result<std::unique_ptr<VersionSet>> VersionSet::Recover(std::shared_ptr<FileSystem> files,
                                                        std::string directory,
                                                        std::shared_ptr<TableDirectory> tables) {
  FIRN_TRY_ASSIGN(const SuperSlot super, Superblock::Read(*files, directory));
  FIRN_TRY_ASSIGN(ManifestContent content, ReadManifest(*files, directory, super.durable));
  auto versions = Fresh(std::move(files), std::move(directory), std::move(tables));
  const std::size_t edits = content.edits.size();
  if (content.valid_bytes <= kHistoryBytesMax) {
    for (VersionEdit& edit : content.edits) {
      edit.time.reset();  // The next manifest gets the current record, if it needs one.
      if (std::string encoded = Encode(edit); !encoded.empty()) {
        versions->history_.push_back(std::move(encoded));
      }
    }
  }
  Result<VersionEdit> everything = Combine(std::move(content.edits));
  Result<void> applied = everything ? versions->ApplyInMemory(*std::move(everything))
                                    : Result<void>(everything.error());
  if (!applied) {
    return Error{applied.error().code,
                 ManifestFileName(super.durable.manifest) + ": " + applied.error().context};
  }
  versions->last_super_ = super;
  versions->NoteExisting(super.durable.manifest);
  {
    MutexLock lock(versions->mutex_);
    versions->durable_ = {.manifest = super.durable.manifest, .edit = edits};
  }
  return versions;
}

Result<void> VersionSet::RequireDurable(ManifestPosition position) const {
  const ManifestPosition durable = durable_position();
  if (position <= durable) {
    return {};
  }
  return Error{ErrorCode::kCorruption,
               ManifestFileName(durable.manifest) + ": ends after " + std::to_string(durable.edit) +
                   " edits, but the log was written after edit " + std::to_string(position.edit) +
                   " of " + ManifestFileName(position.manifest)};
}

void VersionSet::NoteExisting(TableNumber table) {
  next_table_.store(std::max(next_table_.load(std::memory_order_relaxed), table.value + 1),
                    std::memory_order_relaxed);
}

void VersionSet::NoteExisting(ManifestNumber manifest) {
  next_manifest_ = std::max(next_manifest_, manifest.Next());
}

void VersionSet::KeepTime(std::shared_ptr<ElapsedTime> time, TimeUse use) {
  time_ = std::move(time);
  time_use_ = use;
  if (last_super_.generation != 0) {
    time_->Continue(last_super_.TimeToContinue());
  }
}

bool VersionSet::IsStoredTimeOutdated() const {
  const TimeRecord time = time_->Record();
  MutexLock lock(mutex_);
  return stored_time_ && time.Supersedes(*stored_time_);
}

Result<void> VersionSet::StartManifest() {
  if (super_ == nullptr) {
    // The manifest's directory sync also covers a newly created SUPER.
    FIRN_TRY_ASSIGN(super_, Superblock::Open(*files_, directory_, last_super_));
  }
  if (other_manifest_) {
    FIRN_TRY(WriteSuper());
  }
  const ManifestNumber number = std::exchange(next_manifest_, next_manifest_.Next());
  RangeSet range_tombstones;
  std::vector<std::string> edits = FirstEdits(range_tombstones);
  std::optional<TimeRecord> time = time_ != nullptr ? time_->Record() : last_super_.time;
  if (time && time_use_ == TimeUse::kOwn && MustLog(*time, std::nullopt)) {
    edits.back() += Encode(EditOf(*time));
  } else {
    time.reset();
  }
  auto next = ManifestWriter::Create(*files_, directory_, number, edits, range_tombstones);
  if (!next) {
    static_cast<void>(files_->Delete(JoinPath(directory_, ManifestFileName(number))));
    return std::move(next).error();
  }
  std::unique_ptr<ManifestWriter> old = std::exchange(manifest_, *std::move(next));
  if (Result<void> named = WriteSuper(); !named) {
    if (old != nullptr) {  // SUPER may name either manifest; so far they are equivalent.
      other_manifest_ = number;
      manifest_ = std::move(old);
    }
    return named;
  }
  manifest_is_torn_ = false;
  if (time_ != nullptr) {  // SUPER gets the current time, so from now on this is the manifest's.
    last_super_.time = time;
  }
  if (old == nullptr) {
    return WriteSuper();
  }
  // Write both slots, because the old manifest cannot be deleted while one names it. If the disk is
  // full, the next edit retries.
  other_manifest_ = old->position().manifest;
  Result<void> both = WriteSuper();
  return !both && both.error().code != ErrorCode::kNoSpace ? both : Result<void>();
}

Result<void> VersionSet::StartManifestFrom(const VersionEdit& edit) {
  FIRN_TRY(ApplyInMemory(edit));
  if (!history_.empty()) {
    history_.push_back(Encode(edit));
  }
  for (const VersionEdit::Added& added : edit.added) {
    NoteExisting(added.table.name.number);
  }
  return StartManifest();
}

Result<void> VersionSet::Log(const VersionEdit& edit) {
  FIRN_TRY(Append(edit));
  return Announce();
}

Result<void> VersionSet::Append(const VersionEdit& edit) {
  FIRN_CHECK(manifest_ != nullptr);
  if (other_manifest_) {
    FIRN_TRY(WriteSuper());
  }
  if (manifest_is_torn_) {
    FIRN_TRY(StartManifest());
  }
  VersionEdit complete = edit;
  complete.next_table = TableNumber{next_table_.load(std::memory_order_relaxed)};
  FIRN_TRY_ASSIGN(State next, After(complete));
  AssertEditIsSound(complete, *this, *next.version);
  if (Result<void> appended = manifest_->Append(complete); !appended) {
    manifest_is_torn_ = true;
    return appended;
  }
  state_ = std::move(next);
  return {};
}

// The edits are committed, because recovery applies every complete edit. SUPER only adds a minimum
// count. If updating it runs out of space, as it can on copy-on-write file systems, the next edit
// catches up.
Result<void> VersionSet::Announce() {
  if (time_ != nullptr && time_use_ == TimeUse::kOwn && !manifest_is_torn_ && !other_manifest_) {
    if (const TimeRecord time = time_->Record(); MustLog(time, last_super_.time)) {
      Result<void> appended = manifest_->Append(EditOf(time));
      if (!appended && appended.error().code != ErrorCode::kNoSpace) {
        return appended;
      }
      manifest_is_torn_ = !appended;  // Then the next manifest has the record.
      last_super_.time = appended ? time : last_super_.time;
    }
  }
  if (Result<void> written = WriteSuper();
      !written && written.error().code != ErrorCode::kNoSpace) {
    return written;
  }
  const bool is_due = manifest_->bytes() > std::max(roll_over_bytes_, 2 * manifest_->first_bytes());
  return is_due ? RollOverIfSpaceAllows() : Result<void>();
}

Result<void> VersionSet::RollOverIfSpaceAllows() {
  Result<void> rolled = StartManifest();
  return !rolled && rolled.error().code != ErrorCode::kNoSpace ? rolled : Result<void>();
}

ManifestPosition VersionSet::durable_position() const {
  MutexLock lock(mutex_);
  return durable_;
}

std::optional<std::uint64_t> VersionSet::SettledSuperWrites() const {
  MutexLock lock(mutex_);
  return super_is_settled_ ? std::optional(super_writes_) : std::nullopt;
}

Result<std::uint64_t> VersionSet::VerifyFiles(FileSystem& files) const {
  const std::optional<std::uint64_t> writes = SettledSuperWrites();
  const ManifestPosition position = durable_position();
  if (Result<void> super = Superblock::Verify(files, directory_, position);
      !super && writes && writes == SettledSuperWrites()) {
    return std::move(super).error();
  }
  if (writes) {
    FIRN_TRY(VerifySyncMark(files, directory_));
  }
  // Appends leave the durable edits alone, and a manifest is deleted only after durable_ has moved.
  Result<ManifestContent> content = ReadManifest(files, directory_, position);
  if (!content && durable_position().manifest == position.manifest) {
    return std::move(content).error();
  }
  return 2 * kSlotBytes + (content ? content->valid_bytes : 0);
}

Result<VersionSet::State> VersionSet::After(VersionEdit edit) const {
  State next = state_;
  next.min_wal = std::max(next.min_wal, edit.min_wal.value_or(next.min_wal));
  next.last_sequence = std::max(next.last_sequence, edit.last_sequence.value_or(SequenceNumber{}));
  next.change_retention = edit.change_retention.value_or(next.change_retention);
  FIRN_TRY_ASSIGN(next.version, state_.version->Apply(std::move(edit), tables_));
  return next;
}

Result<void> VersionSet::ApplyInMemory(VersionEdit edit) {
  const std::optional<TableNumber> next_table = edit.next_table;
  FIRN_TRY_ASSIGN(state_, After(std::move(edit)));
  if (next_table) {
    NoteExisting(TableNumber{next_table->value - 1});
  }
  return {};
}

Result<void> VersionSet::NoteCleanEnd(const CleanEnd& end) {
  FIRN_CHECK(manifest_ != nullptr);
  Result<void> written = WriteSuper(end);
  return !written && written.error().code != ErrorCode::kNoSpace ? written : Result<void>();
}

Result<void> VersionSet::WriteSuper(const std::optional<CleanEnd>& clean_end) {
  const ManifestPosition position = manifest_->position();
  {
    MutexLock lock(mutex_);
    FIRN_INVARIANT("I-V2", durable_ <= position, durable_.manifest, durable_.edit,
                   position.manifest, position.edit);
    ++super_writes_;
    super_is_settled_ = false;
  }
  std::optional<TimeRecord> time = time_ != nullptr ? time_->Record() : last_super_.time;
  const ClockRecord clock = time ? ClockRecordOf(*time) : ClockRecord{};
  if (time_use_ == TimeUse::kReplicated) {
    time.reset();
  }
  FIRN_TRY(super_->Write(position, clean_end, clock, recorded_options(), time));
  if (other_manifest_) {  // Both slots now name the current manifest.
    static_cast<void>(files_->Delete(JoinPath(directory_, ManifestFileName(*other_manifest_))));
    other_manifest_.reset();
  }
  MutexLock lock(mutex_);
  durable_ = position;
  stored_time_ = time;
  super_is_settled_ = true;
  return {};
}

std::vector<std::string> VersionSet::FirstEdits(RangeSet& range_tombstones) {
  std::vector<std::string> edits = std::exchange(history_, {});
  // On a nearly full disk, the space is needed for the log.
  if (edits.empty() || files_->FreeBytes(directory_).value_or(UINT64_MAX) < 4 * kHistoryBytesMax) {
    edits.clear();
    edits.push_back(EncodeSnapshot());
    range_tombstones = state_.version->range_tombstones();
    return edits;
  }
  VersionEdit allocated;
  allocated.next_table = TableNumber{next_table_.load(std::memory_order_relaxed)};
  edits.push_back(Encode(allocated));
  return edits;
}

// Encodes tables directly, to avoid copying thousands of TableMeta into an edit.
std::string VersionSet::EncodeSnapshot() const {
  std::string snapshot;
  state_.version->ForEachFile(
      [&snapshot](int level, const TableMeta& table) { PutAddedTable(snapshot, level, table); });
  VersionEdit rest;
  rest.next_table = TableNumber{next_table_.load(std::memory_order_relaxed)};
  rest.min_wal = state_.min_wal;
  rest.last_sequence = state_.last_sequence;
  if (state_.change_retention.count() > 0) {
    rest.change_retention = state_.change_retention;
  }
  rest.applied_index = state_.version->applied().index;
  rest.replica_state = state_.version->applied().state;
  snapshot += Encode(rest);
  return snapshot;
}

}  // namespace firn
