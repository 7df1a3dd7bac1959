// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/archive_restore.h"

#include <utility>

#include "archive/restore/replay.h"
#include "base/check.h"
#include "base/random.h"
#include "db/version/superblock.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "env/volatile_file_system.h"
#include "firn/s3.h"
#include "replica/node/unfinished_node.h"
#include "replica/restore/member_search.h"
#include "replica/state/state_machine.h"

namespace firn::cli {
namespace {

constexpr std::uint64_t kColdCacheBytes = std::uint64_t{32} << 20;

constexpr const char* kPastDirectory = "archived-store";

ArchiveSetup ReadingSetup(const FoundArchive& archive) {
  return {.options = {.store = archive.store, .local_bytes_max = kColdCacheBytes}};
}

Environment VolatileEnvironment() {
  return {.files = std::make_shared<VolatileFileSystem>(),
          .scheduler = MakeThreadScheduler(),
          .seed = EntropySeed()};
}

Result<std::shared_ptr<Engine>> OpenPastDirectory(const Environment& environment,
                                                  const FoundMoment& moment) {
  const FoundArchive& archive = moment.archive;
  FIRN_TRY(RestorePlanned(environment, ReadingSetup(archive), kPastDirectory, moment.plan,
                          RestoredTables::kCold));
  Options options;
  options.memory_budget_bytes = 2 * kColdCacheBytes;
  options.memtable_bytes = options.memory_budget_bytes / 4;
  return OpenColdEngine(environment, kPastDirectory, options, ReadingSetup(archive));
}

Result<void> StoreState(const NodeSetup& setup, const ReplicaState& state) {
  FIRN_TRY_ASSIGN(const auto machine, OpenStore(setup, kFirstStore));
  Engine& engine = machine->engine();
  FIRN_TRY(engine.for_replica().NoteApplied({.index = state.index.value, .state = Encode(state)}));
  FIRN_TRY(engine.Flush());
  return engine.Close();
}

}  // namespace

// A member may have stopped before the jump, so this asks all of them.
Result<std::optional<TimeRecord>> FindTimeAfterJump(std::span<const FoundArchive> archives,
                                                    const FoundMoment& moment) {
  const auto cluster_of = [](const FoundArchive& it) {
    return it.member.value_or(MemberFolder{}).cluster;
  };
  std::optional<ReplicaState> newest;
  for (const FoundArchive& archive : archives) {
    if (cluster_of(archive) != cluster_of(moment.archive)) {
      continue;
    }
    const Result<HistoryPoint> end = ReadLogEnd(archive);
    if (HasDamage(end) || (!end && end.error().code == ErrorCode::kNotFound)) {
      continue;
    }
    FIRN_TRY(end);
    if (auto state = ReplicaStateAt(*end); state && (!newest || state->index > newest->index)) {
      newest = std::move(state);
    }
  }
  FIRN_TRY_ASSIGN(const ReplicaState past, DecodeReplicaState(moment.point.applied.state));
  return newest && newest->wall_offset() > past.wall_offset() ? newest->time_record : std::nullopt;
}

Result<RestoredNode> RestoreNode(std::span<const FoundArchive> archives, const FoundMoment& moment,
                                 NodeSetup to, RestoredTables tables) {
  const FoundArchive& archive = moment.archive;
  const MemberFolder folder = archive.member.value_or(MemberFolder{});
  if (tables == RestoredTables::kCold) {
    FIRN_TRY_ASSIGN(const auto shared, OpenObjectStore(archive.url));
    to.archive = std::make_shared<MemberArchive>(
        archive.url, folder,
        ArchiveSetup{.options = {.store = shared, .local_bytes_max = kColdCacheBytes}},
        [&](const auto& /*folder*/) { return archive.store; });
  }
  FIRN_TRY_ASSIGN(const auto node, UnfinishedNode::Begin(to, folder.cluster));
  FIRN_TRY_ASSIGN(StatePoint point, RestorePlanned(StoreEnvironment(to), ReadingSetup(archive),
                                                   node->store(), moment.plan, tables));
  FIRN_TRY_ASSIGN(ReplicaState state, DecodeReplicaState(point.applied.state));
  // Below level 10 a state has no record, and must get none.
  if (state.time_record && !moment.plan.is_newest) {
    FIRN_TRY_ASSIGN(const auto later, FindTimeAfterJump(archives, moment));
    if (later) {
      state.time_record = later;
      FIRN_TRY(StoreState(to, state));
    }
  }
  FIRN_TRY_ASSIGN(const Identity identity, node->Bootstrap(state.largest_node.Next()));
  return RestoredNode{identity, std::move(point)};
}

Result<std::shared_ptr<Engine>> OpenPastStore(const FoundMoment& moment) {
  NodeSetup setup;
  setup.environment = VolatileEnvironment();
  return OpenPastDirectory(StoreEnvironment(setup), moment);
}

Result<std::shared_ptr<Engine>> OpenPastDatabase(const FoundMoment& moment,
                                                 const std::string& directory) {
  FIRN_TRY_ASSIGN(auto past, OpenPastDirectory(VolatileEnvironment(), moment));
  FIRN_TRY_ASSIGN(const SuperSlot live, Superblock::Read(*PosixFileSystem(), directory));
  if (live.time && IsEarlierThan(*live.time, past->UnixNow(), past->clock())) {
    past->ContinueTime(*live.time);
  }
  return past;
}

}  // namespace firn::cli
