// SPDX-License-Identifier: Apache-2.0
#include "simulation/restored_state.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "archive/restore/restore.h"
#include "base/check.h"
#include "base/printable.h"
#include "db/version/live_snapshots.h"
#include "replica/node/node_directory.h"
#include "replica/replica_testing.h"
#include "replica/restore/archive_catalog.h"
#include "replica/restore/moment_search.h"
#include "replica/state/historical_reader.h"

namespace firn::simulation {

Result<StoredState> StoredStateOf(StateMachine& machine) {
  const Retention retention = RetentionOf(machine.state());
  StoredState state{.index = machine.state().index.value, .time = machine.state().time};
  const auto cursor = OpenRows(machine.engine(), {.from = "", .to = std::string(16, '\xff')});
  for (; cursor->valid(); cursor->Next()) {
    if (!retention.Forgets(cursor->name())) {
      state.rows.emplace(cursor->name(), cursor->value());
    }
  }
  FIRN_TRY(cursor->status());
  return state;
}

Result<StoredState> RestoreState(const std::shared_ptr<ObjectStore>& bucket,
                                 std::optional<ArchiveTime> time, const StoredState& expected) {
  const auto scheduler = std::make_shared<SteppedScheduler>(1);
  FIRN_TRY_ASSIGN(const auto archives, FindArchivesIn(bucket, bucket->Url(), ""));
  FIRN_TRY_ASSIGN(
      const FoundMoment found,
      FindMoment(archives, {.time = ExactMoment::Of({.time = time}).time, .scheduler = scheduler}));
  NodeSetup copy;
  copy.environment = {.files = std::make_shared<MemoryFileSystem>(), .scheduler = scheduler};
  copy.engine = SmallOptions();
  copy.directory = kNodeDirectory;
  FIRN_TRY(copy.environment.files->CreateDirectory(copy.directory));
  const ArchiveSetup archive{.options = {.store = found.archive.store}, .scheduler = scheduler};
  FIRN_TRY(RestorePlanned(StoreEnvironment(copy), archive, StorePath(copy, kFirstStore), found.plan,
                          RestoredTables::kDownloaded));
  FIRN_TRY_ASSIGN(const auto restored, OpenStore(copy, kFirstStore));
  if (restored->state().index.value < expected.index && restored->state().time < expected.time) {
    restored->engine().for_replica().SetTime(expected.time);
  }
  return StoredStateOf(*restored);
}

std::string DifferenceOf(const StoredState& restored, const StoredState& expected) {
  std::vector<std::pair<std::string, std::string>> differing;
  std::ranges::set_symmetric_difference(expected.rows, restored.rows,
                                        std::back_inserter(differing));
  std::string text = restored.rows.empty() ? "\n  none at all" : "";
  for (const auto& [name, value] : differing) {
    const bool is_restored = restored.rows.contains(name) && restored.rows.at(name) == value;
    text += (is_restored ? "\n  restored " : "\n  stored ") + Printable(name, 64) + " = " +
            Printable(value, 32);
  }
  return text;
}

}  // namespace firn::simulation
