// SPDX-License-Identifier: Apache-2.0
#include "replica/node_directory.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <optional>
#include <utility>

#include "base/check.h"
#include "etcd/command.h"
#include "replica/etcd_rows.h"

namespace firn {

namespace {

constexpr std::string_view kStorePrefix = "store-";
constexpr std::string_view kLogFolder = "raft";
// More entries than a node can miss while it is down (hours at full load), yet few enough that
// revisions are still exact as doubles after sixty recoveries.
constexpr std::uint64_t kUnseenEntriesMax = std::uint64_t{1} << 30;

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

// A store that never served etcd's API stays at revision 1, so that it still accepts an import.
Result<void> BumpEtcdRevision(StateMachine& machine, std::uint64_t now_ms) {
  const std::string prefix(etcd::kRowPrefix);
  if (const auto rows = OpenRows(machine.engine(), {.from = prefix, .to = prefix + '\xff'});
      !rows->valid()) {
    return rows->status();
  }
  const ReplicaState& state = machine.state();
  const std::string command = etcd::Encode(
      etcd::Import{.revisions = {}, .compacted = RestoredEtcdRevision(state.etcd.revision, now_ms)},
      state.etcd.auth_revision);
  GroupBuilder group({});
  group.Add({.kind = Command::Kind::kEtcd, .operations = command});
  FIRN_TRY(machine.Apply({.term = state.term,
                          .index = state.index.Next(),
                          .kind = EntryKind::kData,
                          .data = group.Take()}));
  return {};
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

bool IsStoreOrCheckpoint(std::string_view name) {
  return name.starts_with(kStorePrefix) || name.starts_with(kCheckpointPrefix);
}

// Removes a partly created node. Fails if the directory holds anything else.
Result<void> ClearDirectory(FileSystem& files, const std::string& directory) {
  Result<std::vector<std::string>> names = files.List(directory);
  if (!names && names.error().code == ErrorCode::kNotFound) {
    return files.CreateDirectory(directory);
  }
  FIRN_TRY_ASSIGN(const auto present, std::move(names));
  for (const std::string& name : present) {
    if (name == kIdentityFileName) {
      return Error{ErrorCode::kAlreadyExists, directory + ": already contains a node"};
    }
    if (!IsStoreOrCheckpoint(name) && name != kLogFolder && name != kJoinFileName &&
        !IsIgnoredEntry(name)) {
      return Error{ErrorCode::kAlreadyExists,
                   JoinPath(directory, name) + ": unexpected file; use an empty directory"};
    }
  }
  for (const std::string& name : present) {
    if (name != kJoinFileName && !IsIgnoredEntry(name)) {
      FIRN_TRY(RemoveDirectory(files, JoinPath(directory, name)));
    }
  }
  return {};
}

Result<std::shared_ptr<Engine>> OpenEngine(const NodeSetup& setup, std::uint64_t number) {
  Options options = setup.engine;
  options.wal = false;
  Environment environment = setup.environment;
  environment.retention = [](const AppliedPoint& applied) -> Result<Retention> {
    if (applied.state.empty()) {
      return Retention{};
    }
    FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(applied.state));
    return RetentionOf(state);
  };
  return Engine::Open(std::move(environment), StorePath(setup, number), options);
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

RaftLogSetup LogSetupOf(const NodeSetup& setup, const ReplicaState& flushed) {
  return {.files = *setup.environment.files,
          .directory = LogPath(setup),
          .durability = setup.durability,
          .segment_bytes = setup.log_segment_bytes,
          .cache_bytes = setup.log_cache_bytes,
          .flushed = {.index = flushed.index, .term = flushed.term},
          .min_live = flushed.min_log_segment};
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

// Whether this node is the only voter, as far as it can tell. Membership changes are synced at any
// durability, so each one is in the tables or the log.
bool IsSoleVoter(const NodeParts& parts) {
  const ReplicaState& state = parts.machine->state();
  bool is_lone = state.membership.IsSoleVoter(parts.identity.node);
  for (LogIndex index = state.index.Next(); index <= parts.log->LastIndex(); index = index.Next()) {
    is_lone = is_lone && parts.log->KindAt(index) == EntryKind::kData;
  }
  return is_lone;
}

// I-R20. After a reboot there is no way to tell whether unsynced entries were lost.
Result<void> CheckUnsyncedMarks(const NodeSetup& setup, NodeParts& parts) {
  FIRN_TRY_ASSIGN(const auto marked, ReadUnsyncedMarks(*setup.environment.files, setup.directory));
  if (std::ranges::all_of(
          marked, [&](const std::string& id) { return !id.empty() && id == setup.boot_id; })) {
    return {};
  }
  if (!IsSoleVoter(parts)) {
    return Error{ErrorCode::kCorruption,
                 setup.directory +
                     ": the machine rebooted while this node ran at process durability, so "
                     "acknowledged entries may be lost: remove member " +
                     std::to_string(parts.identity.node.value) +
                     " from its cluster and rejoin with an empty directory"};
  }
  parts.notice =
      "the machine rebooted while this node ran at process durability: its most recent writes may "
      "be lost";
  return {};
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

}  // namespace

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

bool IsIgnoredEntry(std::string_view name) { return name == "lost+found" || name.starts_with('.'); }

Result<void> RemoveDirectory(FileSystem& files, const std::string& path) {
  FIRN_TRY_ASSIGN(const auto names, files.List(path));
  for (const std::string& name : names) {
    FIRN_TRY(files.Delete(JoinPath(path, name)));
  }
  return files.DeleteDirectory(path);
}

Result<std::unique_ptr<StateMachine>> OpenStore(const NodeSetup& setup, std::uint64_t number) {
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine, OpenEngine(setup, number));
  if (engine->Applied().state.empty()) {
    return Error{ErrorCode::kCorruption,
                 StorePath(setup, number) + ": this node's store is missing"};
  }
  return StateMachine::Open(std::move(engine), {});
}

Result<void> CreateNode(const NodeSetup& setup, const Identity& identity,
                        const ReplicaState& initial) {
  FIRN_TRY(ClearDirectory(*setup.environment.files, setup.directory));
  {
    FIRN_TRY_ASSIGN(const auto engine, OpenEngine(setup, kFirstStore));
    FIRN_TRY_ASSIGN(const auto machine, StateMachine::Open(engine, initial));
    FIRN_TRY(engine->Close());
  }
  return BeginLog(setup, identity, initial);
}

Result<void> BootstrapFromStore(const NodeSetup& setup, const Identity& identity) {
  ReplicaState state;
  {
    FIRN_TRY_ASSIGN(const auto machine, OpenStore(setup, kFirstStore));
    const std::uint64_t now_ms = MillisecondsSince2025(setup.environment.scheduler->clock());
    FIRN_TRY(BumpEtcdRevision(*machine, now_ms));
    state = machine->state();
    // An index has too few bits for the whole clock; this part of it wraps every twelve days.
    state.index.value += kUnseenEntriesMax + now_ms % kUnseenEntriesMax;
    state.revision_floor = 0;
    const Member former = state.members[identity.node];  // Its addresses may still be valid.
    state.members = {{identity.node,
                      {FormatId(identity.directory), former.peer_address, former.client_address}}};
    state.membership = {.voters = {identity.node}, .learners = {}};
    state.largest_node = std::max(state.largest_node, identity.node);
    state.min_log_segment = ReplicaState().min_log_segment;
    Engine& engine = machine->engine();
    FIRN_TRY(engine.NoteApplied({.index = state.index.value, .state = Encode(state)}));
    FIRN_TRY(engine.Flush());
    FIRN_TRY(engine.Close());
  }
  return BeginLog(setup, identity, state);
}

Result<NodeParts> OpenNode(const NodeSetup& setup) {
  FileSystem& files = *setup.environment.files;
  NodeParts parts;
  FIRN_TRY_ASSIGN(parts.identity, ReadIdentity(files, setup.directory));
  FIRN_TRY_ASSIGN(parts.vote_file, VoteFile::Open(files, LogPath(setup)));
  const std::uint64_t store = parts.vote_file->record().store;
  FIRN_TRY_ASSIGN(parts.machine, OpenStore(setup, store));
  FIRN_TRY_ASSIGN(parts.log, RaftLog::Open(LogSetupOf(setup, parts.machine->state())));
  FIRN_TRY(CheckUnsyncedMarks(setup, parts));
  FIRN_TRY(MarkDurability(setup));  // Opening the log synced any writes from before a crash.
  FIRN_TRY(RemoveLeftovers(setup, store));
  return parts;
}

Result<void> CloseNode(const NodeSetup& setup, NodeParts& parts) {
  FIRN_TRY(parts.log->Sync());
  return MarkUnsynced(*setup.environment.files, setup.directory, {});
}

// --- Unsynced marker.

Result<std::vector<std::string>> ReadUnsyncedMarks(FileSystem& files,
                                                   const std::string& directory) {
  FIRN_TRY_ASSIGN(const auto names, files.List(directory));
  std::vector<std::string> boot_ids;
  for (const std::string& name : names) {
    if (name.starts_with(kUnsyncedMarkPrefix)) {
      boot_ids.push_back(name.substr(kUnsyncedMarkPrefix.size()));
    }
  }
  return boot_ids;
}

Result<void> MarkUnsynced(FileSystem& files, const std::string& directory,
                          const std::string& boot_id) {
  FIRN_TRY_ASSIGN(const auto marked, ReadUnsyncedMarks(files, directory));
  const std::string prefix = JoinPath(directory, kUnsyncedMarkPrefix);
  if (!boot_id.empty() && std::ranges::find(marked, boot_id) == marked.end()) {
    FIRN_TRY_ASSIGN(const auto file, files.CreateAppendable(prefix + boot_id));
    FIRN_TRY(file->Close());
    FIRN_TRY(files.SyncDirectory(directory));
  }
  for (const std::string& other : marked) {
    if (other != boot_id || other.empty()) {
      FIRN_TRY(files.Delete(prefix + other));
    }
  }
  return marked.empty() ? Result<void>() : files.SyncDirectory(directory);
}

}  // namespace firn
