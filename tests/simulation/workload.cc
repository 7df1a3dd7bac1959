// SPDX-License-Identifier: Apache-2.0
#include "simulation/workload.h"

#include <algorithm>

namespace firn::simulation {

Workload::Workload(TestCluster& cluster, const ClockMonitor& clocks, const WorkloadSetup& setup)
    : etcd_clients_(cluster, {.seed = setup.seed,
                              .violation = setup.violation,
                              .on_delivered = [reveal = setup.on_revealed](LogIndex applied) {
                                reveal(applied, "delivered to a watcher");
                              }}) {
  constexpr int kClients = 8;
  seen_.value_bytes = setup.value_bytes;
  seen_.violation = setup.violation;
  seen_.on_acknowledged = [reveal = setup.on_revealed](const Outcome& outcome) {
    reveal({outcome.revision >> kOrdinalBits}, "acknowledged");
  };
  Random random(setup.seed + 1);
  for (int i = 0; i < kClients; ++i) {
    clients_.push_back(std::make_unique<SimulatedClient>(cluster, seen_, random.Next(),
                                                         "user" + std::to_string(i)));
  }
  if (setup.has_users) {
    users_ = std::make_unique<Users>(cluster, random.Next(), setup.violation);
  }
  if (setup.has_transactions) {
    database_ = std::make_unique<DatabaseClients>(
        DatabaseContext{cluster, clocks, setup.violation, seen_.on_acknowledged}, random.Next(),
        setup.has_mirror);
    if (random.OneIn(8)) {  // Each commit takes about as long as the rest of a run.
      wide_committer_ = std::make_unique<WideCommitter>(database_->context(), random.Next());
    }
  }
}

void Workload::Step(bool is_ending) {
  for (const auto& client : clients_) {
    client->Step(is_ending);
  }
  etcd_clients_.Step(is_ending);
  if (users_) {
    users_->Step(is_ending);
  }
  if (database_) {
    database_->Step(is_ending);
  }
  if (wide_committer_) {
    wide_committer_->Step(is_ending);
  }
}

void Workload::Disconnect(const TestReplica& node) {
  etcd_clients_.Disconnect(node);
  if (database_) {
    database_->Disconnect(node);
  }
}

std::string Workload::Unrest(TestReplica& leader) const {
  if (!std::ranges::all_of(clients_, &SimulatedClient::is_idle) || (users_ && !users_->is_idle())) {
    return "a client waits for an answer";
  }
  if ((database_ && !database_->is_idle()) || (wide_committer_ && !wide_committer_->is_idle())) {
    return "a transaction waits for an answer";
  }
  return etcd_clients_.Unrest(leader);
}

void Workload::CheckHistories(const std::vector<TestReplica*>& members) {
  for (TestReplica* node : members) {
    if (node->machine().state().checksum != members.front()->machine().state().checksum) {
      seen_.violation("nodes at rest have different histories");
    }
    clients_.front()->CheckAll(*node);
  }
  etcd_clients_.CheckHistory();
  if (database_) {
    database_->CompareCopies(members);
    database_->CheckHistory(*members.front());
  }
  for (const auto& [key, history] : seen_.histories) {
    const Verdict verdict = CheckLinearizable(history);
    if (verdict != Verdict::kLinearizable) {
      seen_.violation(
          "key" + std::to_string(key) +
          (verdict == Verdict::kTooHard ? ": too hard to check" : ": not linearizable") + "\n" +
          Describe(history));
    }
  }
}

}  // namespace firn::simulation
