// SPDX-License-Identifier: Apache-2.0
#include "cluster/membership/membership_runner.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>

#include "env/testing/memory_file_system.h"
#include "env/testing/stepped_scheduler.h"
#include "limits/limit_testing.h"

namespace firn::cluster::membership_runner_test {
namespace {

// Never gives the runner a turn.
class StalledHost final : public MembershipHost {
  void Wake() override {}
  void OnProgress(const Progress&) override {}
  void Log(net::LogLevel, const std::string&) override {}
  void Send(const Call&, std::function<void(Result<PeerReply>)>) override {}
  Result<void> OpenPort(const action::OpenPort&) override { return {}; }
  void ClosePeerPort() override {}
  void Suggest(NodeId, const std::string&) override {}
  void Approve(NodeId, const std::string&) override {}
  PeerReach ReachOf(NodeId) const override { return {}; }
  Result<void> ReplaceFile(const std::string&, std::string_view) override { return {}; }
  Result<void> ConvertEtcd(const Identity&, const ReplicaState&) override { return {}; }
};

TEST(MembershipRunner, RefusesChangesWhileTooManyWait) {
  const ExpectedLimit limit(Limit::kMembershipQueue);
  StalledHost host;
  NodeSetup node;
  node.environment.files = std::make_shared<MemoryFileSystem>();
  node.environment.scheduler = std::make_shared<SteppedScheduler>(1);
  node.directory = "/node";
  const auto runner = MembershipRunner::Open({}, node, host).value();
  std::map<CommandStatus, int> replies;
  for (int i = 0; i < 260; ++i) {
    runner->Change({MembershipRequest::Kind::kRemove, {2}, {}},
                   [&replies](const MembershipReply& reply) { ++replies[reply.status]; });
  }
  EXPECT_EQ(replies[CommandStatus::kOverloaded], 4);
  runner->Stop();
  EXPECT_EQ(replies[CommandStatus::kUnknown], 256);
}

}  // namespace
}  // namespace firn::cluster::membership_runner_test
