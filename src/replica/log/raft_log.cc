// SPDX-License-Identifier: Apache-2.0
// Recovery replays records in write order, which also replays truncations: a record at or below the
// last index replaces everything from there on, and one that leaves a gap restarts the log.
// Segments are deleted oldest first, so the start record may be gone. The first remaining entry
// then serves as the start, since only its term is needed.
#include "replica/log/raft_log.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "wal/segment_reader.h"
#include "wal/wal_file_name.h"

namespace firn {

namespace {

// Converts between EntryKind and RaftLogRecord::Kind, whose values differ only for joint changes.
template <typename To, typename From>
To ConvertKind(From kind) {
  return kind == From::kJointMembership ? To::kJointMembership : static_cast<To>(kind);
}

}  // namespace

std::string EncodeRecordHead(const RaftLogRecord& record) {
  std::string head;
  PutVarint(head, record.commit.value);
  PutVarint(head, record.term.value);
  head.push_back(static_cast<char>(record.kind));
  return head;
}

Result<RaftLogRecord> DecodeRaftLogRecord(std::string_view payload) {
  Decoder in(payload);
  RaftLogRecord record;
  record.commit = {in.Varint()};
  record.term = {in.Varint()};
  const auto kind = in.Little<std::uint8_t>();
  if (!in.ok()) {
    return Error{ErrorCode::kCorruption, "raft entry: truncated"};
  }
  if (kind > static_cast<std::uint8_t>(RaftLogRecord::Kind::kJointMembership)) {
    return Error{ErrorCode::kUnsupported,
                 "raft entry: kind " + std::to_string(kind) + " needs a newer version"};
  }
  record.kind = static_cast<RaftLogRecord::Kind>(kind);
  record.data = in.rest();
  return record;
}

Result<std::unique_ptr<RaftLog>> RaftLog::Open(RaftLogSetup setup) {
  FIRN_TRY_ASSIGN(std::unique_ptr<RaftLog> log, Inspect(std::move(setup)));
  if (log->damage_) {
    return *log->damage_;
  }
  FIRN_TRY(log->StartWriting());
  return log;
}

Result<std::unique_ptr<RaftLog>> RaftLog::Inspect(RaftLogSetup setup) {
  std::unique_ptr<RaftLog> log(new RaftLog(std::move(setup)));
  FIRN_TRY(log->ReadFiles());
  return log;
}

std::unique_ptr<RaftLog> RaftLog::Blank(RaftLogSetup setup) {
  return std::unique_ptr<RaftLog>(new RaftLog(std::move(setup)));
}

Result<void> RaftLog::ReadFiles() {
  FIRN_TRY_ASSIGN(replayed_, ReplayLog(setup_.files, setup_.directory,
                                       {.min_live = setup_.min_live,
                                        .content = LogContent::kRaftEntries,
                                        .ends_at_damage = true},
                                       [this](const LogRecord& record) { return Replay(record); }));
  if (start_ != LogStart() && start_.term == Term{}) {  // It begins in the middle.
    Trim(FirstIndex());
  }
  const LogStart& flushed = setup_.flushed;
  if (replayed_.damage) {
    damage_ = {ErrorCode::kCorruption, setup_.directory + ": " + replayed_.damage->context};
  } else if (replayed_.segments.empty() && !setup_.create) {
    damage_ = {ErrorCode::kCorruption, setup_.directory + ": the replicated log is missing"};
  } else if (start_.index > flushed.index) {
    damage_ = {ErrorCode::kCorruption, setup_.directory + ": the log starts after entry " +
                                           std::to_string(start_.index.value) +
                                           ", but the tables end at entry " +
                                           std::to_string(flushed.index.value)};
  }
  replayed_end_ = {replayed_.end.segment, replayed_.end.offset,
                   std::max(LastIndex(), flushed.index)};
  needs_start_ = replayed_.records == 0 || start_.index > flushed.index ||
                 LastIndex() < flushed.index || TermAt(flushed.index) != flushed.term;
  if (needs_start_) {
    AdoptStart(flushed, {});
    recovered_commit_ = flushed.index;
  }
  return {};
}

// A log that syncs each write gains nothing from a mapping, whose stores can tear within a sector.
Result<void> RaftLog::CreateWriter() {
  const WalAppend way = setup_.durability == Durability::kDisk ? WalAppend::kWrite : setup_.way;
  FIRN_TRY_ASSIGN(log_, Log::Create({.files = setup_.files,
                                     .directory = setup_.directory,
                                     .content = LogContent::kRaftEntries,
                                     .segment_bytes = setup_.segment_bytes,
                                     .way = way,
                                     .first_segment = replayed_.largest_segment.Next(),
                                     .predecessor = replayed_.end,
                                     .synced_position = replayed_.synced_position,
                                     .earlier_segments = replayed_.segments,
                                     .durable_manifest = [] { return ManifestPosition(); }}));
  return {};
}

Result<void> RaftLog::StartWriting() {
  FIRN_TRY(CreateWriter());
  written_last_ = {LastIndex(), TermAt(LastIndex())};
  return needs_start_ ? Reset(setup_.flushed) : Result<void>();
}

Result<WalNumber> RaftLog::BeginSegment() {
  if (log_ != nullptr) {
    return log_->StartSegment();
  }
  FIRN_TRY_ASSIGN(replayed_.segments, wal::ListSegments(setup_.files, setup_.directory));
  std::ranges::sort(replayed_.segments);
  replayed_.largest_segment = std::max(
      setup_.min_live, replayed_.segments.empty() ? WalNumber{} : replayed_.segments.back());
  FIRN_TRY(CreateWriter());
  return log_->current_segment();
}

LogMark RaftLog::end() const {
  return log_ != nullptr ? LogMark{log_->current_segment(), log_->end_offset(), written_last_.index}
                         : LogMark();
}

Result<void> RaftLog::Replay(const LogRecord& record) {
  auto decoded = DecodeRaftLogRecord(record.payload);
  if (!decoded) {
    return Error{decoded.error().code, "log " + WalFileName(record.place.segment) + " @" +
                                           std::to_string(record.place.offset) + ": " +
                                           decoded.error().context};
  }
  const LogIndex index{record.first.value};
  recovered_commit_ = std::max(recovered_commit_, decoded->commit);
  if (decoded->kind == RaftLogRecord::Kind::kStart) {
    AdoptStart({index, decoded->term}, record.place);
    return {};
  }
  if (index < FirstIndex() || index > LastIndex().Next()) {
    AdoptStart({{index.value - 1}, {}}, record.place);
  }
  Truncate(index);
  Push({.term = decoded->term,
        .kind = ConvertKind<EntryKind>(decoded->kind),
        .place = record.place,
        .size = decoded->data.size(),
        .data = std::string(decoded->data)});
  return {};
}

Result<RaftLog::Places> RaftLog::Write(std::span<const LogEntry> entries, LogIndex commit) {
  // Resume after kNoSpace. Rewriting all entries on each retry would itself fill the disk.
  if (const std::size_t done = unfinished_.size();
      done > entries.size() ||
      (done > 0 && LogStart{entries[done - 1].index, entries[done - 1].term} != written_last_)) {
    unfinished_.clear();  // Not a retry of the same entries.
  }
  unfinished_.reserve(entries.size());
  for (const LogEntry& entry : entries.subspan(unfinished_.size())) {
    const std::string head = EncodeRecordHead({.commit = commit,
                                               .term = entry.term,
                                               .kind = ConvertKind<RaftLogRecord::Kind>(entry.kind),
                                               .data = {}});
    const std::string_view parts[] = {head, entry.data};
    FIRN_TRY(log_->Append({entry.index.value}, parts));
    unfinished_.push_back(log_->last_place());
    written_last_ = {entry.index, entry.term};
  }
  Places places = std::exchange(unfinished_, {});
  const auto is_data = [](const LogEntry& entry) { return entry.kind == EntryKind::kData; };
  if (setup_.durability == Durability::kDisk || !std::ranges::all_of(entries, is_data)) {
    FIRN_TRY(log_->Sync());
    FIRN_TRY(log_->MarkSynced());  // Not synced itself, but it outlives a crash of the process.
  }
  return places;
}

void RaftLog::Adopt(std::span<LogEntry> entries, const Places& places) {
  FIRN_INVARIANT("I-R12", entries.size() == places.size(), entries.size(), places.size());
  if (entries.empty()) {
    return;
  }
  const LogIndex first = entries.front().index;
  FIRN_INVARIANT("I-R12", first > start_.index && first <= LastIndex().Next(), first, LastIndex());
  Truncate(first);
  for (std::size_t i = 0; i < entries.size(); ++i) {
    FIRN_INVARIANT("I-R12", entries[i].index == LastIndex().Next(), entries[i].index, LastIndex());
    const std::uint64_t size = entries[i].data.size();
    Push({.term = entries[i].term,
          .kind = entries[i].kind,
          .place = places[i],
          .size = size,
          .data = std::move(entries[i].data)});
  }
}

void RaftLog::Truncate(LogIndex from) {
  while (!slots_.empty() && LastIndex() >= from) {
    bytes_ -= slots_.back().size;
    cached_bytes_ -= slots_.back().data ? slots_.back().size : 0;
    slots_.pop_back();
  }
  cached_from_ = std::min(cached_from_, LastIndex().Next());
}

void RaftLog::Push(Slot slot) {
  bytes_ += slot.size;
  cached_bytes_ += slot.size;
  slot.end = slot.size + (slots_.empty() ? 0 : slots_.back().end);
  slots_.push_back(std::move(slot));
  if (slots_.size() == 1) {
    cached_from_ = LastIndex();
  }
  // Evict the oldest entries. The newest stays cached regardless of its size.
  cached_from_ = std::max(cached_from_, FirstIndex());
  while (cached_bytes_ > setup_.cache_bytes && cached_from_ < LastIndex()) {
    Slot& oldest = slots_[cached_from_.value - start_.index.value - 1];
    cached_bytes_ -= oldest.size;
    oldest.data.reset();
    cached_from_ = cached_from_.Next();
  }
}

std::uint64_t RaftLog::BytesOf(LogIndex low, LogIndex high) const {
  low = std::max(low, FirstIndex());
  high = std::min(high, LastIndex().Next());
  if (low >= high) {
    return 0;
  }
  const Slot& first = At(low);
  return At({high.value - 1}).end - first.end + first.size;
}

Term RaftLog::TermAt(LogIndex index) const {
  if (index == start_.index) {
    return start_.term;
  }
  return index > start_.index && index <= LastIndex() ? At(index).term : Term{};
}

Result<LogEntry> RaftLog::Read(LogIndex index) const {
  StoredEntry stored = Find(index);
  FIRN_TRY(Load(stored));
  return std::move(stored.entry);
}

StoredEntry RaftLog::Find(LogIndex index) const {
  FIRN_CHECK(index > start_.index && index <= LastIndex(), index, LastIndex());
  const Slot& slot = At(index);
  return {.entry = {slot.term, index, slot.kind, slot.data.value_or(EntryData())},
          .place = slot.data ? std::nullopt : std::optional(slot.place)};
}

Result<void> RaftLog::Load(StoredEntry& stored) const {
  if (stored.place) {
    FIRN_TRY_ASSIGN(const std::string payload,
                    ReadLogRecord(setup_.files, setup_.directory, *stored.place));
    FIRN_TRY_ASSIGN(const RaftLogRecord record, DecodeRaftLogRecord(payload));
    stored.entry.data = std::string(record.data);
    stored.place.reset();
  }
  return {};
}

std::optional<EntryView> RaftLog::ViewCached(LogIndex index) const {
  const Slot& slot = At(index);
  return slot.data ? std::optional(EntryView{slot.term, index, slot.kind, *slot.data})
                   : std::nullopt;
}

void RaftLog::Trim(LogIndex index) {
  FIRN_CHECK(index <= LastIndex(), index, LastIndex());
  while (start_.index < index) {
    const Slot& oldest = slots_.front();
    start_ = {start_.index.Next(), oldest.term};
    start_segment_ = oldest.place.segment;
    bytes_ -= oldest.size;
    cached_bytes_ -= oldest.data ? oldest.size : 0;
    slots_.pop_front();
  }
  cached_from_ = std::max(cached_from_, FirstIndex());
}

LogIndex RaftLog::TrimPoint(std::uint64_t bytes_max) const {
  if (bytes_ <= bytes_max) {
    return start_.index;
  }
  const std::uint64_t end = slots_.back().end - bytes_max;
  const auto oldest_kept =
      std::ranges::partition_point(slots_, [end](const Slot& slot) { return slot.end < end; });
  return {start_.index.value + static_cast<std::uint64_t>(oldest_kept - slots_.begin()) + 1};
}

Result<LogPlace> RaftLog::WriteStart(const LogStart& start) {
  const std::string head = EncodeRecordHead(
      {.commit = start.index, .term = start.term, .kind = RaftLogRecord::Kind::kStart, .data = {}});
  const std::string_view parts[] = {head};
  FIRN_TRY(log_->Append({start.index.value}, parts));
  written_last_ = start;
  FIRN_TRY(log_->Sync());
  return log_->last_place();
}

void RaftLog::AdoptStart(const LogStart& start, const LogPlace& place) {
  Truncate({});
  start_ = start;
  cached_from_ = FirstIndex();
  start_segment_ = place.segment;
}

Result<void> RaftLog::Reset(const LogStart& start) {
  FIRN_TRY_ASSIGN(const LogPlace place, WriteStart(start));
  AdoptStart(start, place);
  return {};
}

}  // namespace firn
