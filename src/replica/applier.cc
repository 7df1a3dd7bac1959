// SPDX-License-Identifier: Apache-2.0
#include "replica/applier.h"

#include <utility>

#include "base/check.h"
#include "replica/types/wide_commits.h"

namespace firn {

void Applier::Start(std::vector<StoredEntry> entries) {
  task_.Start([this, entries = std::move(entries)]() mutable { return Run(entries); });
}

std::optional<Applier::Batch> Applier::Take() {
  std::optional<Batch> batch = task_.Take();
  if (batch) {
    Refresh();
  }
  return batch;
}

void Applier::Refresh() {
  FIRN_CHECK(!is_busy());
  node_.machine->set_timings(context_.config.timings);
  state_ = node_.machine->state();
  cluster_level_ = node_.machine->cluster_level();
}

Applier::Batch Applier::Run(std::vector<StoredEntry>& entries) {
  const Clock& clock = context_.scheduler.clock();
  Batch batch;
  for (StoredEntry& stored : entries) {
    if (!node_.machine->HasRoom()) {
      break;
    }
    if (Result<void> loaded = node_.log->Load(stored); !loaded) {
      batch.log_error = std::move(loaded).error();
      break;
    }
    const std::chrono::nanoseconds start = clock.Now();
    Result<StateMachine::Applied> result = Apply(stored.entry);
    if (!result) {
      batch.store_error = std::move(result).error();
      break;
    }
    batch.applied.push_back({std::move(stored.entry), *std::move(result), start, clock.Now()});
  }
  return batch;
}

Result<StateMachine::Applied> Applier::Apply(const LogEntry& entry) {
  StateMachine& machine = *node_.machine;
  if (entry.data.size() > context_.config.group_bytes_max && IsWideGroup(entry.data)) {
    wide_bytes_ = entry.data.size();
  }
  const etcd::StoreState before = machine.state().etcd;
  const std::uint64_t level_before = machine.cluster_level();
  const std::size_t keyspaces_before = machine.keyspace_count();
  const auto wait_for_store = [this] {
    constexpr std::chrono::milliseconds kRetryDelay{250};
    awaits_cold_row_ = true;
    context_.scheduler.Pause(kRetryDelay);
    return !gives_up_;
  };
  Result<StateMachine::Applied> result = machine.Apply(entry, {wait_for_store});
  awaits_cold_row_.store(false, std::memory_order_relaxed);
  if (!result) {
    machine.AbandonEntry(before);
  } else if (machine.state().etcd != before || machine.cluster_level() != level_before ||
             machine.keyspace_count() != keyspaces_before) {
    cluster_level_ = machine.cluster_level();
    context_.host.OnStoreChanged(machine);
  }
  return result;
}

}  // namespace firn
