// SPDX-License-Identifier: Apache-2.0
#include "server/member/status_watch.h"

#include <gtest/gtest.h>

#include "env/posix_file_system.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "replica/node/node_directory.h"
#include "replica/replica_setup.h"
#include "replica/state/replica_state.h"

namespace firn::server::status_watch_test {
namespace {

class NoPeers final : public PeerSender {
 public:
  void Send(const RaftMessage&) override {}
  void Send(const PeerMessage&) override {}
  void SetMembers(const std::map<NodeId, Member>&) override {}
};

// Nothing polls after the end, and a port waits for the call that such a wait holds.
TEST(StatusWatch, FailsWaitsThatBeginBeforeOrAfterItsEnd) {
  const TemporaryDirectory directory;
  NoPeers peers;
  ReplicaSetup setup;
  const std::shared_ptr<Scheduler> scheduler = MakeThreadScheduler();
  setup.node.environment.files = PosixFileSystem();
  setup.node.environment.scheduler = scheduler;
  setup.node.directory = directory / "node";
  setup.peers = &peers;
  ReplicaState initial;
  initial.index = {1};
  initial.term = {1};
  initial.membership = {.voters = {{1}}, .learners = {}};
  CreateNode(setup.node, {.cluster = 7, .node = {1}, .directory = 1}, initial).value();
  const std::unique_ptr<Replica> replica = Replica::Start(std::move(setup)).value();

  StatusWatch watch(*replica, scheduler->clock());
  int failed = 0;
  const StatusWatch::Condition never{
      .holds = [](const ReplicaStatus&) { return false; },
      .limit = std::chrono::hours(1),
      .done = [&failed](bool held, const ReplicaStatus&) { failed += held ? 0 : 1; }};
  watch.Await(never);
  watch.Poll();
  EXPECT_EQ(failed, 0);
  watch.End();
  EXPECT_EQ(failed, 1);
  watch.Await(never);
  EXPECT_EQ(failed, 2);
}

}  // namespace
}  // namespace firn::server::status_watch_test
