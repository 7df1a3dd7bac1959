// SPDX-License-Identifier: Apache-2.0
#include "replica/node/node_opener.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/volatile_file_system.h"
#include "replica/archive/member_archive.h"
#include "replica/log/log_loss.h"
#include "replica/log/tail_shape.h"
#include "replica/log/unsynced_marker.h"
#include "replica/node/node_directory.h"
#include "wal/segment_reader.h"

namespace firn {
namespace {

using LossKind = PossibleLoss::Kind;

Error NoOtherCopy(const std::string& damage, const std::string& advice) {
  return {ErrorCode::kCorruption,
          damage + "; this node knows of no other voter to repair it from: " + advice};
}

Error WithPath(const std::string& path, const Error& error) {
  return error.context.contains(path) ? error : Error{error.code, path + ": " + error.context};
}

// Whether this node is the only voter, as far as it can tell. Membership changes are synced at any
// durability, so each one is in the tables or the log, unless that is damaged.
bool IsSoleVoter(const NodeParts& parts) {
  const ReplicaState& state = parts.machine->state();
  bool is_lone = state.membership.IsSoleVoter(parts.identity.node);
  for (LogIndex index = state.index.Next(); index <= parts.log->LastIndex(); index = index.Next()) {
    is_lone = is_lone && parts.log->KindAt(index) == EntryKind::kData;
  }
  return is_lone;
}

// Records this run's durability for the next start.
Result<void> MarkDurability(const NodeSetup& setup) {
  if (setup.durability == Durability::kDisk) {
    return MarkUnsynced(*setup.environment.files, setup.directory, {});
  }
  if (setup.boot_id.empty()) {
    return Error{ErrorCode::kUnsupported,
                 "process durability needs the machine's boot id, which is unavailable; use disk "
                 "durability"};
  }
  return MarkUnsynced(*setup.environment.files, setup.directory, setup.boot_id);
}

Result<std::unique_ptr<FileLock>> LockNode(const NodeSetup& setup) {
  FileSystem& files = *setup.environment.files;
  if (const auto names = files.List(LogPath(setup));
      !names && names.error().code == ErrorCode::kNotFound) {
    FIRN_TRY(files.CreateDirectory(LogPath(setup)));
  }
  return files.Lock(JoinPath(LogPath(setup), "LOCK"));
}

class NodeOpener {
 public:
  NodeOpener(const NodeSetup& setup, NodeParts& parts) : setup_(setup), parts_(parts) {}

  Result<void> Open();
  Result<bool> ReopenLog();

 private:
  Result<void> ReadVote();
  Result<void> OpenActiveStore();
  Result<void> StartBlank();
  // The log is known to have ended at `last` or before.
  Result<void> InspectLog(const ReplicaState& flushed, LogIndex last);
  Result<void> CheckUnsyncedMarks();
  Result<void> ExcuseInterruptedWrite();
  Result<void> StartLog();
  Result<void> InheritArchive();
  void AddLoss(const PossibleLoss& loss, const std::string& reason);

  const NodeSetup& setup_;
  FileSystem& files_ = *setup_.environment.files;
  NodeParts& parts_;
  VoteRecord record_;
  bool is_vote_lost_ = false;
};

Result<void> NodeOpener::Open() {
  FIRN_TRY_ASSIGN(parts_.identity, IdentifyNode(setup_));
  FIRN_TRY_ASSIGN(parts_.lock, LockNode(setup_));
  parts_.log_reserve = std::make_shared<ReserveFiles>(
      setup_.environment.files, LogPath(setup_), ReserveFiles::LogLayout(setup_.log_reserve_files));
  parts_.log_reserve->Adopt();
  FIRN_TRY(ReadVote());
  FIRN_TRY(OpenActiveStore());
  FIRN_TRY(parts_.store_damage ? StartBlank()
                               : InspectLog(parts_.machine->state(), PossibleLoss::kAnyIndex));
  FIRN_TRY(CheckUnsyncedMarks());
  FIRN_TRY(ExcuseInterruptedWrite());
  FIRN_TRY(parts_.store_damage ? parts_.vote_file->Write(record_) : StartLog());
  FIRN_TRY_ASSIGN(const bool was_damaged, RestoreIdentity(setup_, parts_.identity));
  if (was_damaged) {
    setup_.warn(JoinPath(setup_.directory, kIdentityFileName) +
                " was damaged or missing, and has been restored: check the disk");
  }
  parts_.log_reserve->Refill();
  parts_.machine->engine().for_replica().AttachLogReserve(parts_.log_reserve);
  FIRN_TRY(MarkDurability(setup_));  // Opening the log synced any writes from before a crash.
  FIRN_TRY(MarkBootOfLog(files_, LogPath(setup_), parts_.store_damage ? "" : setup_.boot_id));
  FIRN_TRY(InheritArchive());
  FIRN_TRY(RemoveLeftovers(setup_, parts_.store_damage ? 0 : record_.store));
  MemberArchive::Begin(parts_.machine->engine(),
                       ReplicaLog{.last_index = parts_.log->LastIndex().value,
                                  .is_synced = setup_.durability == Durability::kDisk});
  return {};
}

Result<void> NodeOpener::InheritArchive() {
  if (setup_.archive == nullptr) {
    return {};
  }
  if (parts_.store_damage) {
    setup_.archive->NoteLostLog(files_, StorePath(setup_, record_.store));
    return {};
  }
  FIRN_TRY_ASSIGN(std::vector<std::uint64_t> numbers, StoresFrom(setup_, kFirstStore));
  std::ranges::sort(numbers, std::greater());
  std::vector<std::string> older;
  for (const std::uint64_t number : numbers) {
    if (number < record_.store) {
      older.push_back(StorePath(setup_, number));
    }
  }
  MemberArchive::InheritFrom(parts_.machine->engine(), older);
  return {};
}

// Until a new segment exists, the files still show the damage to a later attempt or start.
Result<bool> NodeOpener::ReopenLog() {
  parts_.interrupted.reset();
  record_ = parts_.vote_file->record();
  FIRN_TRY_ASSIGN(const ReplicaState flushed, parts_.machine->Flushed());
  const auto list = [this] {
    std::vector<WalNumber> segments =
        wal::ListSegments(files_, LogPath(setup_)).value_or(std::vector<WalNumber>());
    std::ranges::sort(segments);
    return segments;
  };
  const std::vector<WalNumber> before = list();
  std::unique_ptr<RaftLog> damaged = std::move(parts_.log);
  Result<void> reopened = InspectLog(flushed, damaged->LastIndex());
  reopened = reopened ? StartLog() : reopened;
  if (reopened) {
    return true;
  }
  parts_.log = std::move(damaged);
  if (reopened.error().code == ErrorCode::kNoSpace && list() == before) {
    return false;
  }
  return reopened.error();
}

Result<void> NodeOpener::ReadVote() {
  Result<std::unique_ptr<VoteFile>> opened = VoteFile::Open(files_, LogPath(setup_));
  is_vote_lost_ = !opened && opened.error().code == ErrorCode::kCorruption;
  if (is_vote_lost_) {
    parts_.vote_file = VoteFile::Replacement(files_, LogPath(setup_), {});
    AddLoss({LossKind::kVote, PossibleLoss::kAnyPosition}, opened.error().context);
  } else {
    FIRN_TRY_ASSIGN(parts_.vote_file, std::move(opened));
    record_ = parts_.vote_file->record();
    parts_.loss_reason = LogPath(setup_) + ": entries were lost before the last restart";
  }
  record_.identity = parts_.identity;
  return {};
}

// Without VOTE the newest store that opens is used. Any complete one holds committed state.
Result<void> NodeOpener::OpenActiveStore() {
  std::vector<std::uint64_t> numbers{record_.store};
  if (is_vote_lost_) {
    FIRN_TRY_ASSIGN(numbers, StoresFrom(setup_, kFirstStore));
    numbers.push_back(kFirstStore);
    std::ranges::sort(numbers, std::greater());
  }
  for (const std::uint64_t number : numbers) {
    // The store's own reserve is gone if the node stopped during a compaction.
    Result<std::unique_ptr<StateMachine>> opened =
        parts_.log_reserve->Retry([&] { return OpenStore(setup_, number); });
    if (opened || opened.error().code != ErrorCode::kCorruption) {
      FIRN_TRY_ASSIGN(parts_.machine, std::move(opened));
      record_.store = number;
      parts_.store_damage.reset();
      return {};
    }
    if (!parts_.store_damage) {
      parts_.store_damage = WithPath(StorePath(setup_, number), opened.error());
      record_.store = number;
    }
  }
  return {};
}

// The log cannot be read without the store, which says where it begins.
Result<void> NodeOpener::StartBlank() {
  record_.has_other_voters = record_.has_other_voters || is_vote_lost_;
  if (!record_.has_other_voters) {
    return NoOtherCopy(parts_.store_damage->context,
                       "restore an archive or a backup, or salvage the store with `firn repair`");
  }
  NodeSetup in_memory = setup_;
  in_memory.environment.files = std::make_shared<VolatileFileSystem>();
  in_memory.environment.scrub.reset();
  in_memory.environment.holds_reserve = false;
  FIRN_TRY_ASSIGN(parts_.machine, CreateStore(in_memory, {}));
  RaftLogSetup log = LogSetupOf(setup_, {});
  log.min_live = record_.log_end.segment;  // Never reuse the number of a lost segment.
  FIRN_TRY_ASSIGN(const PossibleLoss loss, LossOfWholeLog(log, record_));
  AddLoss(loss, parts_.store_damage->context);
  parts_.log = RaftLog::Blank(std::move(log));
  return {};
}

Result<void> NodeOpener::InspectLog(const ReplicaState& flushed, LogIndex last) {
  const RaftLogSetup log = LogSetupOf(setup_, flushed);
  FIRN_TRY_ASSIGN(parts_.log, RaftLog::Inspect(log));
  FIRN_TRY_ASSIGN(RaftLogLoss found, AssessLogLoss(log, *parts_.log, record_));
  const LogPosition end{parts_.log->TermAt(parts_.log->LastIndex()), parts_.log->LastIndex()};
  found.loss.bound.index = std::min(found.loss.bound.index, last);
  if (found.loss.kind == LossKind::kLog && found.loss.IsRepairedAt(end)) {
    setup_.warn(found.reason + "; no entry is lost, but check the disk");
  } else if (!found.loss.IsRepairedAt(end)) {
    AddLoss(found.loss, found.reason);
  }
  const bool is_damaged = record_.loss.kind >= LossKind::kLog;
  record_.has_other_voters = !IsSoleVoter(parts_) || (is_damaged && record_.has_other_voters);
  if (record_.has_other_voters) {
    return {};
  }
  if (is_damaged) {
    return NoOtherCopy(
        parts_.loss_reason,
        "restore an archive or a backup, or keep what is readable with `firn recover`");
  }
  record_.loss = {};  // A torn tail: no other copy could tell more.
  return {};
}

// I-R20. After a reboot there is no way to tell whether unsynced entries were lost.
Result<void> NodeOpener::CheckUnsyncedMarks() {
  FIRN_TRY_ASSIGN(const auto marked, ReadUnsyncedMarks(files_, setup_.directory));
  if (std::ranges::all_of(
          marked, [&](const std::string& id) { return !id.empty() && id == setup_.boot_id; })) {
    return {};
  }
  const std::string text = "the machine rebooted while this node ran at process durability";
  if (record_.has_other_voters) {
    const Term term = std::max(record_.term, parts_.log->TermAt(parts_.log->LastIndex()));
    AddLoss({LossKind::kLog, {term, PossibleLoss::kAnyIndex}}, LogPath(setup_) + ": " + text);
  } else {
    parts_.notice = text + ": its most recent writes may be lost";
  }
  return {};
}

// Only if the tail is all that is wrong. At process durability a write needs no sync to be
// acknowledged, so an unwritten sector does not show that it was interrupted.
Result<void> NodeOpener::ExcuseInterruptedWrite() {
  if (record_.loss.kind != LossKind::kTail || parts_.vote_file->record().loss) {
    return {};
  }
  const std::string path = LogPath(setup_);
  FIRN_TRY_ASSIGN(const TailShape shape, ReadTailShape(files_, path, parts_.log->first_rejected()));
  FIRN_TRY_ASSIGN(const bool is_same_boot, IsLogOfThisBoot(files_, path, setup_.boot_id));
  FIRN_TRY_ASSIGN(const auto unsynced, ReadUnsyncedMarks(files_, setup_.directory));
  const bool is_crash = shape.is_cut_short && is_same_boot;
  if (is_crash || (shape.lacks_sector && unsynced.empty())) {
    using enum InterruptedWrite::Cause;
    parts_.interrupted = {is_crash ? kCrash : kPowerLoss, std::exchange(record_.loss, {}).bound};
  }
  return {};
}

// Starting to write drops what is unreadable, and with it the evidence of the loss.
Result<void> NodeOpener::StartLog() {
  if (record_.loss != parts_.vote_file->record().loss) {
    FIRN_TRY(parts_.vote_file->Write(record_));
  }
  FIRN_TRY(parts_.log_reserve->Retry([this] { return parts_.log->StartWriting(); }));
  record_.log_end = parts_.log->end();
  return parts_.vote_file->Write(record_);
}

void NodeOpener::AddLoss(const PossibleLoss& loss, const std::string& reason) {
  if (loss.kind >= record_.loss.kind) {
    parts_.loss_reason = reason;
  }
  record_.loss.Add(loss);
}

}  // namespace

Result<NodeParts> OpenNode(const NodeSetup& setup) {
  NodeParts parts;
  FIRN_TRY(NodeOpener(setup, parts).Open());
  return parts;
}

Result<bool> ReopenLog(const NodeSetup& setup, NodeParts& parts) {
  return NodeOpener(setup, parts).ReopenLog();
}

}  // namespace firn
