// SPDX-License-Identifier: Apache-2.0
#include "replica/node/node_directory.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <optional>
#include <utility>

#include "archive/format/encryption_mark.h"
#include "archive/restore/restore_directory.h"
#include "base/check.h"
#include "db/engine.h"
#include "db/follow/directory_source.h"
#include "replica/archive/member_archive.h"
#include "replica/log/raft_log.h"
#include "replica/log/vote_file.h"
#include "replica/state/historical_reader.h"
#include "replica/state/state_machine.h"
#include "replica/types/command.h"
#include "replica/types/origin.h"
#include "wal/segment_reader.h"

namespace firn {

namespace {

constexpr std::string_view kStorePrefix = "store-";
constexpr std::string_view kLogFolder = "raft";

// A backup does not know what earlier restores of it went on to write. Only the wall clock tells
// two restores apart, so the new revisions depend on it.
std::uint64_t MillisecondsSince2025(const Clock& clock) {
  constexpr std::chrono::sys_days kEpoch = std::chrono::year(2025) / 1 / 1;
  const std::chrono::milliseconds elapsed = clock.UnixNow() - kEpoch.time_since_epoch();
  return static_cast<std::uint64_t>(std::max<std::int64_t>(elapsed.count(), 0));
}

// The clock advances faster than a cluster writes on average. Revisions still have at most 14
// digits until 2056, which is what clients in Lua print exactly.
std::uint64_t RestoredEtcdRevision(std::uint64_t revision, std::uint64_t now_ms) {
  constexpr std::uint64_t kRevisionsPerMs = 100;
  constexpr std::uint64_t kGapIfClockIsBehind = 1'000'000'000'000;
  const std::uint64_t by_clock = now_ms * kRevisionsPerMs;
  return by_clock > revision ? by_clock : revision + kGapIfClockIsBehind + by_clock;
}

std::optional<std::uint64_t> StoreNumber(std::string_view name) {
  if (!name.starts_with(kStorePrefix)) {
    return std::nullopt;
  }
  name.remove_prefix(kStorePrefix.size());
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  return error == std::errc() && end == name.data() + name.size() ? std::optional(number)
                                                                  : std::nullopt;
}

bool IsKeptByCreateNode(std::string_view name) {
  return name == kJoinFileName || name == kOriginFileName || name == kOriginCopyFileName ||
         name == kForcedFileName || name == kEncryptionMarkName || IsIgnoredEntry(name);
}

bool IsStoreOrCheckpoint(std::string_view name) {
  return name.starts_with(kStorePrefix) || name.starts_with(kCheckpointPrefix);
}

// Whether the directory holds more than an interrupted CreateNode leaves: every start adds a log
// segment, and the first store begins at index 1 at most.
bool HasRun(const NodeSetup& setup) {
  FileSystem& files = *setup.environment.files;
  if (files.OpenReadable(JoinPath(setup.directory, kRecoveredFileName))) {
    return false;  // An unfinished copy.
  }
  const auto segments = wal::ListSegments(files, LogPath(setup));
  const auto later_stores = StoresFrom(setup, kFirstStore + 1);
  if ((segments && std::ranges::any_of(*segments, [](WalNumber each) { return each.value > 1; })) ||
      (later_stores && !later_stores->empty())) {
    return true;
  }
  Options options = setup.engine;
  options.read_only = true;
  const auto store = Engine::Open(setup.environment, StorePath(setup, kFirstStore), options);
  return store && (*store)->AppliedIndex() > 1;
}

// Removes a partly created node. Fails if the directory holds anything else.
Result<void> ClearDirectory(FileSystem& files, const std::string& directory) {
  Result<std::vector<std::string>> names = files.List(directory);
  if (!names && names.error().code == ErrorCode::kNotFound) {
    return files.CreateDirectory(directory);
  }
  FIRN_TRY_ASSIGN(const auto present, std::move(names));
  if (HasIdentity(files, directory)) {
    return Error{ErrorCode::kAlreadyExists, directory + ": already contains a node"};
  }
  for (const std::string& name : present) {
    if (!IsStoreOrLog(name) && name != kIdentityFileName && !IsKeptByCreateNode(name)) {
      return Error{ErrorCode::kAlreadyExists,
                   JoinPath(directory, name) + ": unexpected file; use an empty directory"};
    }
  }
  for (const std::string& name : present) {
    const std::string path = JoinPath(directory, name);
    if (!IsKeptByCreateNode(name)) {
      FIRN_TRY(name == kIdentityFileName ? files.Delete(path) : RemoveDirectory(files, path));
    }
  }
  return {};
}

Result<std::shared_ptr<Engine>> OpenEngine(const NodeSetup& setup, std::uint64_t number,
                                           bool creates) {
  Options options = setup.engine;
  options.create_if_missing = creates;
  options.wal = false;
  const std::string path = StorePath(setup, number);
  return setup.archive != nullptr && !creates
             ? setup.archive->OpenEngine(StoreEnvironment(setup), path, options)
             : Engine::Open(StoreEnvironment(setup), path, options);
}

// The last step of creating a node, once its store exists.
Result<void> BeginLog(const NodeSetup& setup, const Identity& identity, const ReplicaState& state) {
  FileSystem& files = *setup.environment.files;
  FIRN_TRY(files.CreateDirectory(LogPath(setup)));
  RaftLogSetup log = LogSetupOf(setup, state);
  log.create = true;
  FIRN_TRY(RaftLog::Open(std::move(log)));
  FIRN_TRY(VoteFile::Create(files, LogPath(setup), {.term = {}, .vote = {}, .store = kFirstStore}));
  return WriteIdentity(files, setup.directory, identity);
}

}  // namespace

Environment StoreEnvironment(const NodeSetup& setup) {
  Environment environment = setup.environment;
  environment.retention = [](const AppliedPoint& applied) -> Result<Retention> {
    if (applied.state.empty()) {
      return Retention{};
    }
    FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(applied.state));
    return RetentionOf(state);
  };
  return environment;
}

RaftLogSetup LogSetupOf(const NodeSetup& setup, const ReplicaState& flushed) {
  return {.files = *setup.environment.files,
          .directory = LogPath(setup),
          .durability = setup.durability,
          .segment_bytes = setup.log_segment_bytes,
          .cache_bytes = setup.log_cache_bytes,
          .flushed = {.index = flushed.index, .term = flushed.term},
          .min_live = flushed.min_log_segment};
}

std::string LogPath(const NodeSetup& setup) { return JoinPath(setup.directory, kLogFolder); }

std::string StorePath(const NodeSetup& setup, std::uint64_t number) {
  return JoinPath(setup.directory, std::string(kStorePrefix) + std::to_string(number));
}

Result<std::vector<std::uint64_t>> StoresFrom(const NodeSetup& setup, std::uint64_t first) {
  FIRN_TRY_ASSIGN(const auto names, setup.environment.files->List(setup.directory));
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : names) {
    if (const auto number = StoreNumber(name); number && *number >= first) {
      numbers.push_back(*number);
    }
  }
  return numbers;
}

bool IsStoreOrLog(std::string_view name) { return IsStoreOrCheckpoint(name) || name == kLogFolder; }

bool IsIgnoredEntry(std::string_view name) { return name == "lost+found" || name.starts_with('.'); }

bool HasIdentity(FileSystem& files, const std::string& directory) {
  const Result<std::string> bytes = ReadWholeFile(files, JoinPath(directory, kIdentityFileName));
  return bytes ? bytes->find_first_not_of('\0') != std::string::npos
               : bytes.error().code != ErrorCode::kNotFound;
}

Result<void> RemoveDirectory(FileSystem& files, const std::string& path) {
  FIRN_TRY_ASSIGN(const auto names, files.List(path));
  for (const std::string& name : names) {
    const std::string entry = JoinPath(path, name);
    FIRN_TRY(name == RestoreDirectory::kStagingName ? RemoveDirectory(files, entry)
                                                    : files.Delete(entry));
  }
  return files.DeleteDirectory(path);
}

Result<std::unique_ptr<StateMachine>> OpenStore(const NodeSetup& setup, std::uint64_t number) {
  Result<std::shared_ptr<Engine>> engine = OpenEngine(setup, number, false);
  if (!engine && engine.error().code != ErrorCode::kNotFound) {
    return engine.error();
  }
  if (!engine || (*engine)->Applied().state.empty()) {
    return Error{ErrorCode::kCorruption,
                 StorePath(setup, number) + ": this node's store is missing"};
  }
  Result<std::unique_ptr<StateMachine>> machine = StateMachine::Open(*engine, {});
  if (!machine && setup.archive != nullptr) {
    return setup.archive->JudgeFailedStart(**engine, machine.error());
  }
  return machine;
}

Result<std::unique_ptr<StateMachine>> CreateStore(const NodeSetup& setup,
                                                  const ReplicaState& initial) {
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine, OpenEngine(setup, kFirstStore, true));
  return StateMachine::Open(std::move(engine), initial);
}

Result<void> RemoveLeftovers(const NodeSetup& setup, std::uint64_t store) {
  FileSystem& files = *setup.environment.files;
  FIRN_TRY_ASSIGN(const auto names, files.List(setup.directory));
  for (const std::string& name : names) {
    const bool may_serve = StoreNumber(name).value_or(0) >= store;
    if (IsStoreOrCheckpoint(name) && !may_serve) {
      FIRN_TRY(RemoveDirectory(files, JoinPath(setup.directory, name)));
    }
  }
  return {};
}

Result<void> CreateNode(const NodeSetup& setup, const Identity& identity,
                        const ReplicaState& initial, const FillStore& fill) {
  if (HasRun(setup)) {
    return Error{ErrorCode::kAlreadyExists, setup.directory + ": already contains a node"};
  }
  FIRN_TRY(ClearDirectory(*setup.environment.files, setup.directory));
  ReplicaState state;
  {
    FIRN_TRY_ASSIGN(const auto machine, CreateStore(setup, initial));
    if (fill) {
      FIRN_TRY(fill(*machine));
      FIRN_TRY(machine->engine().Flush());
    }
    state = machine->state();
    FIRN_TRY(machine->engine().Close());
  }
  return BeginLog(setup, identity, state);
}

Result<void> ApplyOffline(StateMachine& machine, const etcd::Command& command) {
  if (!machine.HasRoom()) {
    FIRN_TRY(machine.engine().Flush());
  }
  const ReplicaState& state = machine.state();
  const std::string encoded = etcd::Encode(command, state.etcd.auth_revision);
  GroupBuilder group({.is_wide = true});
  group.Add({.kind = Command::Kind::kEtcd, .operations = encoded});
  FIRN_TRY_ASSIGN(const auto applied, machine.Apply({.term = state.term,
                                                     .index = state.index.Next(),
                                                     .kind = EntryKind::kData,
                                                     .data = group.Take()}));
  FIRN_TRY_ASSIGN(const auto result, etcd::DecodeResult(applied.outcomes.front().details));
  if (result.error == etcd::TxnError::kNone) {
    return {};
  }
  if (result.error == etcd::TxnError::kTooManyKeys) {
    return Error{ErrorCode::kConflict, "a revision is too large to copy"};
  }
  return Error{
      ErrorCode::kCorruption,
      result.error == etcd::TxnError::kRevisionExists
          ? "etcd's data is damaged: a revision is repeated or out of order"
          : "etcd's data is damaged: its keys, leases, users or roles contradict each other"};
}

// A store that never served etcd's API stays at revision 1, so that it still accepts an import.
Result<void> BumpEtcdRevision(StateMachine& machine, const Clock& clock) {
  const std::string prefix(etcd::kRowPrefix);
  if (const auto rows = OpenRows(machine.engine(), {.from = prefix, .to = prefix + '\xff'});
      !rows->valid()) {
    return rows->status();
  }
  const std::uint64_t revision =
      RestoredEtcdRevision(machine.state().etcd.revision, MillisecondsSince2025(clock));
  return ApplyOffline(machine, etcd::Import{.revisions = {}, .compacted = revision});
}

Result<void> BootstrapFromStore(const NodeSetup& setup, const Identity& identity) {
  ReplicaState state;
  {
    FIRN_TRY_ASSIGN(const auto machine, OpenStore(setup, kFirstStore));
    const Clock& clock = setup.environment.scheduler->clock();
    // The old cluster may have renewed any lease since this store last aged it (I-R30).
    if (machine->lessor().size() > 0) {
      FIRN_TRY(ApplyOffline(*machine, etcd::AgeLeases{}));
    }
    FIRN_TRY(BumpEtcdRevision(*machine, clock));
    state = machine->state();
    // An index has too few bits for the whole clock; this part of it wraps every twelve days.
    state.index.value += kUnseenEntriesMax + MillisecondsSince2025(clock) % kUnseenEntriesMax;
    state.revision_floor = 0;
    state.stamp = {};  // The new cluster's history must not reach back into the old one's.
    Member self = state.members[identity.node];  // Its addresses may still be valid.
    self.directory = FormatId(identity.directory);
    state.members = {{identity.node, self}};
    state.membership = {.voters = {identity.node}, .learners = {}};
    state.largest_node = std::max(state.largest_node, identity.node);
    state.min_log_segment = ReplicaState().min_log_segment;
    Engine& engine = machine->engine();
    FIRN_TRY(machine->StartNewHistory(state));
    FIRN_TRY(engine.Flush());
    FIRN_TRY(engine.Close());
  }
  return BeginLog(setup, identity, state);
}

Result<Identity> IdentifyNode(const NodeSetup& setup) {
  FileSystem& files = *setup.environment.files;
  Result<Identity> identity = ReadIdentity(files, setup.directory);
  if (identity || (identity.error().code != ErrorCode::kNotFound &&
                   identity.error().code != ErrorCode::kCorruption)) {
    return identity;
  }
  const auto vote = VoteFile::Open(files, LogPath(setup));
  if (vote && (*vote)->record().identity != Identity()) {
    return (*vote)->record().identity;
  }
  if (!HasIdentity(files, setup.directory) && !HasRun(setup)) {
    return Error{ErrorCode::kNotFound, identity.error().context};
  }
  return Error{ErrorCode::kCorruption,
               identity.error().context +
                   ", and raft/VOTE has no copy of it; move this directory aside and rejoin the "
                   "cluster with an empty one, or restore an archive or a backup"};
}

// The manifest has the members, even if the table with the level is only in the archive.
std::map<NodeId, Member> MembersBelowBaseLevel(const NodeSetup& setup) {
  const std::shared_ptr<FileSystem>& files = setup.environment.files;
  const auto vote = VoteFile::Open(*files, LogPath(setup));
  const std::string path = StorePath(setup, vote ? (*vote)->record().store : kFirstStore);
  const auto read_state = [&]() -> Result<ReplicaState> {
    const auto source = MakeDirectorySource(files, files->CanonicalPath(path));
    FIRN_TRY(source->Refresh());
    FIRN_TRY_ASSIGN(const auto tree, source->ReadTree());
    return DecodeReplicaState(tree->replica_state.value_or(""));
  };
  const auto read_level = [&]() -> Result<std::uint64_t> {
    Options options = setup.engine;
    options.read_only = true;
    FIRN_TRY_ASSIGN(const auto store, Engine::Open(setup.environment, path, options));
    FIRN_TRY_ASSIGN(const TracedRead row, store->Get(kClusterLevelKey, {}));
    return DecodeClusterLevel(row.value.value_or(""));
  };
  Result<ReplicaState> state = read_state();
  if (!state || state->members.size() < 2 || read_level().value_or(0) >= kBaseLevel) {
    return {};
  }
  return std::move(state->members);
}

Result<bool> RestoreIdentity(const NodeSetup& setup, const Identity& identity) {
  FileSystem& files = *setup.environment.files;
  const Result<Identity> stored = ReadIdentity(files, setup.directory);
  if (stored && *stored == identity) {
    return false;
  }
  if (stored || stored.error().code == ErrorCode::kCorruption) {
    FIRN_TRY(files.Delete(JoinPath(setup.directory, kIdentityFileName)));
  } else if (stored.error().code != ErrorCode::kNotFound) {
    return stored.error();
  }
  FIRN_TRY(WriteIdentity(files, setup.directory, identity));
  return true;
}

}  // namespace firn
