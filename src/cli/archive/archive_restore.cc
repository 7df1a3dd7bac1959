// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/archive_restore.h"

#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "env/thread_scheduler.h"
#include "env/volatile_file_system.h"
#include "firn/s3.h"
#include "replica/node/unfinished_node.h"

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

}  // namespace

Result<RestoredNode> RestoreNode(const FoundMoment& moment, NodeSetup to, RestoredTables tables) {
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
  FIRN_TRY_ASSIGN(const ReplicaState state, DecodeReplicaState(point.applied.state));
  FIRN_TRY_ASSIGN(const Identity identity, node->Bootstrap(state.largest_node.Next()));
  return RestoredNode{identity, std::move(point)};
}

Result<std::shared_ptr<Engine>> OpenPastStore(const FoundMoment& moment) {
  NodeSetup setup;
  setup.environment = VolatileEnvironment();
  return OpenPastDirectory(StoreEnvironment(setup), moment);
}

Result<std::shared_ptr<Engine>> OpenPastDatabase(const FoundMoment& moment) {
  return OpenPastDirectory(VolatileEnvironment(), moment);
}

}  // namespace firn::cli
