// SPDX-License-Identifier: Apache-2.0
#include "simulation/archives.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>
#include <vector>

#include "archive/archived_engine.h"
#include "archive/archived_file.h"
#include "archive/restore.h"
#include "base/printable.h"
#include "db/version/live_snapshots.h"
#include "env/timer_scope.h"
#include "replica/archive/folder_store.h"
#include "replica/archive/member_archive.h"
#include "replica/node/node_directory.h"
#include "replica/state/historical_reader.h"

namespace firn::simulation {
namespace {

using StoredRows = std::map<std::string, std::string>;

MemberFolder FolderOf(const Identity& identity) {
  return {.cluster = identity.cluster, .node = identity.node.value};
}

// Without the compacted history, which each store drops in its own time.
Result<StoredRows> RowsOf(StateMachine& machine) {
  const Retention retention = RetentionOf(machine.state());
  StoredRows rows;
  const auto cursor = OpenRows(machine.engine(), {.from = "", .to = std::string(16, '\xff')});
  for (; cursor->valid(); cursor->Next()) {
    if (!retention.Forgets(cursor->name())) {
      rows.emplace(cursor->name(), cursor->value());
    }
  }
  FIRN_TRY(cursor->status());
  return rows;
}

// Empty if all rows are equal.
Result<std::string> DifferenceAfterRestore(TestReplica& node, const FaultyObjectStore& store) {
  const Engine& engine = node.machine().engine();
  node.scheduler().RunUntilIdle();
  FIRN_TRY(SyncArchiveOf(engine, std::chrono::seconds(30)));
  NodeSetup copy;
  copy.environment = {.files = std::make_shared<MemoryFileSystem>(),
                      .scheduler = std::make_shared<SteppedScheduler>(1)};
  copy.engine = node.setup().engine;
  copy.directory = kNodeDirectory;
  FIRN_TRY(copy.environment.files->CreateDirectory(copy.directory));
  const ArchiveSetup archive{
      .options = {.store = OpenFolder(store.Clone(), FolderOf(node.identity()).name())},
      .scheduler = copy.environment.scheduler};
  FIRN_TRY(RestoreFromArchive(StoreEnvironment(copy), archive, StorePath(copy, kFirstStore), {},
                              RestoredTables::kDownloaded));
  FIRN_TRY_ASSIGN(const auto restored, OpenStore(copy, kFirstStore));
  FIRN_TRY_ASSIGN(const StoredRows expected, RowsOf(node.machine()));
  FIRN_TRY_ASSIGN(const StoredRows found, RowsOf(*restored));
  std::vector<std::pair<std::string, std::string>> differing;
  std::ranges::set_symmetric_difference(expected, found, std::back_inserter(differing));
  std::string text = found.empty() ? "\n  none at all" : "";
  for (const auto& [name, value] : differing) {
    const bool is_restored = found.contains(name) && found.at(name) == value;
    text += (is_restored ? "\n  restored " : "\n  stored ") + Printable(name, 64) + " = " +
            Printable(value, 32);
  }
  return text;
}

}  // namespace

Archives::Bucket& Archives::BucketOf(const TestReplica& node) {
  Bucket& bucket = buckets_[node.host()];
  if (bucket.store == nullptr) {
    bucket.store = std::make_shared<FaultyObjectStore>(random_.Next());
  }
  return bucket;
}

void Archives::AttachStore(std::shared_ptr<ObjectStore> store, NodeSetup& setup) const {
  using std::chrono::seconds;
  const std::string url = store->Url();
  setup.archive =
      std::make_shared<MemberArchive>(url, FolderOf(IdentifyNode(setup).value_or(Identity())),
                                      ArchiveSetup{.options = {.store = std::move(store),
                                                               .retention = seconds(5),
                                                               .local_bytes_max = local_bytes_max_,
                                                               .close_timeout = seconds(1)},
                                                   .scheduler = setup.environment.scheduler,
                                                   .pace = {.base_interval = seconds(3),
                                                            .collection_interval = seconds(10),
                                                            .local_bytes_min = 1}});
}

void Archives::Attach(const TestReplica& node, NodeSetup& setup) {
  Bucket& bucket = BucketOf(node);
  bucket.store->SetHook([this, &bucket](StoreRequest request, std::string_view name) {
    TimerScope::CheckOutside();
    if (request != StoreRequest::kGet) {
      return bucket.refuses_changes ? StoreFault::kFail : StoreFault::kNone;
    }
    cold_reads_ += name.find(kTablesPrefix) != std::string_view::npos ? 1 : 0;
    return StoreFault::kNone;
  });
  AttachStore(bucket.store, setup);
}

void Archives::AttachCopy(const TestReplica& node, NodeSetup& copy) {
  AttachStore(BucketOf(node).store->Clone(), copy);
}

void Archives::Disconnect(const TestReplica& node) {
  Bucket& bucket = BucketOf(node);
  bucket = {.store = bucket.store->Clone(random_.Next())};
}

// Reads never fail for long: a task that retries one keeps the simulation's only thread.
void Archives::ChangeFaults(const TestReplica& node) {
  Bucket& bucket = BucketOf(node);
  const auto rate = static_cast<unsigned>(random_.OneIn(3) ? random_.Below(12) : 0);
  bucket.store->SetFaultRates({.fail = rate, .lose_answer = rate, .delay = rate});
  bucket.refuses_changes = random_.OneIn(8);
}

void Archives::ClearFaults(const TestReplica& node) {
  Bucket& bucket = BucketOf(node);
  bucket.store->SetFaultRates({});
  bucket.refuses_changes = false;
}

std::string Archives::CheckRestore(TestReplica& node) {
  const Result<std::string> difference = DifferenceAfterRestore(node, *BucketOf(node).store);
  if (!difference) {
    return "cannot be restored: " + difference.error().Describe();
  }
  return difference->empty() ? "" : "restores other rows than its store has:" + *difference;
}

}  // namespace firn::simulation
