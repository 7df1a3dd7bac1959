// SPDX-License-Identifier: Apache-2.0
#include "simulation/database_clients.h"

#include <algorithm>
#include <set>
#include <utility>

#include "replica/consistency_checker.h"
#include "simulation/administrator.h"

namespace firn::simulation {

DatabaseClients::DatabaseClients(DatabaseContext context, std::uint64_t seed, bool has_mirror)
    : context_(std::move(context)), balancer_(context_.cluster, ~seed) {
  constexpr int kClients = 4;
  context_.balancer = &balancer_;
  Random random(seed);
  for (int i = 0; i < kClients; ++i) {
    clients_.emplace_back(context_, random.Next());
  }
  context_.must_enable_changes = random.OneIn(2);
  followers_.emplace_back(context_, random.Next(), std::nullopt);
  followers_.emplace_back(context_, random.Next(),
                          Span::Range(kDefaultKeyspace, kTransactionKeys[1], kTransactionKeys[4]));
  if (has_mirror) {
    mirror_ = std::make_unique<MirrorClient>(context_, mirror_history_, random.Next());
  }
}

void DatabaseClients::Step(bool is_ending) {
  TestReplica* leader = context_.cluster.now() % 20 == 0 ? context_.cluster.Leader() : nullptr;
  if (leader != nullptr && leader->replica().cluster_level() < kClusterLevel) {
    leader->replica().AllowNewestLevel();
  }
  balancer_.Step();
  for (TransactionClient& client : clients_) {
    client.Step(is_ending);
  }
  for (ChangeFollower& follower : followers_) {
    follower.Step();
  }
  if (mirror_ != nullptr) {
    mirror_->Step(is_ending);
  }
}

void DatabaseClients::Disconnect(const TestReplica& node) {
  balancer_.Disconnect(node);
  for (TransactionClient& client : clients_) {
    client.Disconnect(node);
  }
  if (mirror_ != nullptr) {
    mirror_->Disconnect(node);
  }
}

bool DatabaseClients::is_idle() const {
  return std::ranges::all_of(clients_, &TransactionClient::is_idle) &&
         (mirror_ == nullptr || mirror_->is_idle());
}

void DatabaseClients::CompareCopies(const std::vector<TestReplica*>& members) {
  std::set<std::uint64_t> hashes;
  for (TestReplica* node : members) {
    StateMachine& machine = node->machine();
    hashes.insert(PrepareRowHash(machine.engine(), RetentionOf(machine.state()))().value());
  }
  if (hashes.size() > 1) {
    context_.violation("members at rest have different rows");
  }
  for (ChangeFollower& follower : followers_) {
    follower.CatchUpAndCompare(*members.back());
  }
}

void DatabaseClients::CheckHistory(TestReplica& node) {
  const StoreView view = node.replica().OpenView();
  const UnixTime now = context_.clocks.TrueNow() + kStep;
  TransactionRecord last{
      .kind = TransactionRecord::Kind::kSnapshot,
      .start = now,
      .end = now,
      .revision = view.revision(),
      .time = view.wall_time(),
      .keyspaces = context_.KeyspacesIn(view).value(),
      .reads = {ReadSpan(view, {.is_range = true, .start = kTransactionKeys[0]}).value()}};
  for (const auto& [number, name] : last.keyspaces) {
    last.reads.push_back(ReadSpan(view, {.keyspace = number, .is_range = true}).value());
  }
  context_.history.records.push_back(std::move(last));
  const std::string wrong = mirror_ != nullptr ? CheckWithMirrors(context_.history, mirror_history_)
                                               : CheckTransactions(context_.history);
  if (!wrong.empty()) {
    context_.violation(wrong);
  }
  AddStrictReads(mirror_history_, context_.history);
}

}  // namespace firn::simulation
