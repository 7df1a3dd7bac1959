// SPDX-License-Identifier: Apache-2.0
// A client of the simulated cluster. It sends one request at a time to a random node, and retries
// under its session so that each applies at most once. Single-key operations are recorded in
// per-key histories; multi-key reads are checked immediately.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "replica/cluster_testing.h"
#include "replica/replica_testing.h"
#include "simulation/history.h"

namespace firn::simulation {

inline constexpr int kKeys = 4;
inline constexpr int kAccounts = 4;
inline constexpr int kFunds = 100;  // Each account's initial balance.

// State shared by all clients of a cluster.
struct Observations {
  std::map<int, std::vector<Operation>> histories;  // By key.
  int values = 0;                                   // Counter for unique values.
  std::size_t value_bytes = 0;
  std::function<void(const std::string&)> violation;
  std::uint64_t acknowledged = 0;
  std::uint64_t reads = 0;
  std::uint64_t scans = 0;
  // The longest list that a scan has seen, and when that scan ended.
  std::string list;
  std::uint64_t list_end = 0;
  std::vector<std::string> appended;  // Elements whose append was acknowledged.
  std::function<void(const Outcome&)> on_acknowledged;
  std::map<std::string, std::uint64_t> sessions;  // By user name.
};

class SimulatedClient {
 public:
  // `user` is its identity while authentication is enabled.
  SimulatedClient(TestCluster& cluster, Observations& seen, std::uint64_t seed, std::string user)
      : cluster_(cluster), seen_(seen), random_(seed), user_(std::move(user)) {}

  // Continues the current request, or starts a new one unless `is_ending`.
  void Step(bool is_ending);
  bool is_idle() const { return task_ == nullptr; }

  // Reads and checks all data on a node.
  void CheckAll(TestReplica& node);

 private:
  // One request, including its retries.
  struct Task {
    enum class Kind { kOpenSession, kCloseSession, kWrite, kRead, kScan, kZombie, kTheft };

    Kind kind = Kind::kWrite;
    Command command;
    std::string operations;
    std::string condition_value;
    std::string condition_key;
    int key = -1;       // The history it belongs to; -1: none.
    int key_count = 1;  // A range delete also belongs to the histories that follow.
    Operation operation;
    std::string element;  // Appended to the lists.
    int attempts = 0;
    bool may_have_happened = false;  // An earlier attempt was not answered.
    std::uint64_t sent = 0;
    bool is_waiting = false;
    std::uint64_t stale_steps = 0;  // The age limit of a stale read.
    std::function<void(Task&, const CommandReply&)> on_done;
  };
  using TaskPtr = std::shared_ptr<Task>;

  std::string ValueText(int value) const;
  TaskPtr NewTask(Task::Kind kind);
  void Begin();
  void BeginWrite();
  void BeginRead();
  void BeginTransfer();
  void BeginAppend();
  void BeginZombie();
  bool BeginTheft();
  void Send(const TaskPtr& task);
  void SendCommand(TestReplica& node, const TaskPtr& task);
  void SendRead(TestReplica& node, const TaskPtr& task);
  void TakeReply(const TaskPtr& task, const CommandReply& reply);
  void TakeRead(TestReplica& node, const TaskPtr& task, CommandStatus status);
  void NoteFailedRead(const TestReplica& node, const Error& error);
  void Scan(TestReplica& node, std::uint64_t start);
  void Finish(const TaskPtr& task, const CommandReply& reply);
  void GiveUp(const TaskPtr& task);
  void Record(const Task& task);
  void Violation(const std::string& text) { seen_.violation(text); }

  TestCluster& cluster_;
  Observations& seen_;
  Random random_;
  const std::string user_;
  TaskPtr task_;
  std::uint64_t session_ = 0;
  std::uint64_t sequence_ = 0;
  std::uint64_t old_session_ = 0;  // Closed.
  int watched_key_ = -1;           // Just written or read; to be read again.
  std::uint64_t home_ = 0;         // Its preferred node.
  // As of the last scan.
  std::uint64_t ledger_ = 0;  // Its revision.
  std::vector<int> funds_;
  std::uint64_t list_revision_ = 0;
  std::string list_;
};

}  // namespace firn::simulation
