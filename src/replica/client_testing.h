// SPDX-License-Identifier: Apache-2.0
// A client of a simulated cluster (cluster_testing.h) that records its requests and their replies.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "replica/cluster_testing.h"
#include "replica/replica_testing.h"
#include "wal/operations.h"

namespace firn {

struct Write {
  std::string key;
  std::string value;
  std::string operations;
  std::optional<CommandReply> reply;
};

inline Command CommandOf(const Write& write) {
  Command command;
  command.operations = write.operations;
  return command;
}

class Client {
 public:
  bool forwards = false;

  // Keeps each write alive until its reply, because the driver holds views into it.
  Write& Put(TestReplica& node, const std::string& key, const std::string& value) {
    Write& write = writes_->emplace_back();
    write.key = key;
    write.value = value;
    EncodePut(write.operations, key, value);
    node.Submit(CommandOf(write), forwards, [&write, kept = writes_](const CommandReply& reply) {
      FIRN_CHECK(!write.reply);  // At most one reply.
      write.reply = reply;
    });
    return write;
  }
  const std::deque<Write>& writes() const { return *writes_; }

 private:
  std::shared_ptr<std::deque<Write>> writes_ = std::make_shared<std::deque<Write>>();
};

inline std::optional<std::string> ValueAt(TestReplica& node, const std::string& key) {
  return node.machine().engine().Get(key, {}).value().value;
}

// Steps the cluster until the command is applied.
inline Outcome Execute(TestCluster& cluster, TestReplica& node, const Command& command) {
  std::optional<CommandReply> reply;
  node.Submit(command, true, [&reply](const CommandReply& given) { reply = given; });
  cluster.StepUntil([&reply] { return reply.has_value(); });
  FIRN_CHECK(reply && reply->status == CommandStatus::kDone);
  return reply->outcome;
}

inline etcd::TxnResult ExecuteEtcd(TestCluster& cluster, TestReplica& node,
                                   const etcd::Command& command) {
  const std::string bytes = etcd::Encode(command);
  const Outcome outcome =
      Execute(cluster, node, {.kind = Command::Kind::kEtcd, .operations = bytes});
  return etcd::DecodeResult(outcome.details).value();
}

inline etcd::Txn TxnWith(const etcd::Operation& operation) {
  return {.compares = {}, .success = {operation}, .failure = {}};
}

inline TestReplica& ElectLeader(TestCluster& cluster) {
  EXPECT_TRUE(cluster.StepUntil([&] { return cluster.Leader() != nullptr; }));
  return *cluster.Leader();
}

}  // namespace firn
