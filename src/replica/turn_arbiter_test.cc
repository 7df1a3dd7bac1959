// SPDX-License-Identifier: Apache-2.0
#include "replica/turn_arbiter.h"

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "env/testing/stepped_scheduler.h"
#include "env/thread_scheduler.h"
#include "replica/elected_cluster_testing.h"

namespace firn::turn_arbiter_test {
namespace {

using Runner = TurnArbiter::Runner;
using std::chrono::hours;

void RequestAsGuest(TurnArbiter& arbiter) {
  const DeferralScope scope;
  arbiter.Request();
}

class TurnArbiterTest : public testing::Test {
 protected:
  TurnArbiterTest() { EXPECT_EQ(TakeTurns(), "T"); }

  // Runs the task once. Returns a letter for each turn since the last call.
  std::string TakeTurns() {
    arbiter_->RunIfDue();
    return std::exchange(turns_, "");
  }

  SteppedScheduler scheduler_{1};
  std::string turns_;
  std::function<void()> in_turn_ = [] {};
  TurnArbiter::Next next_{.deadline = scheduler_.clock().Now() + hours(1), .admits_guests = true};
  const std::shared_ptr<TurnArbiter> arbiter_ =
      std::make_shared<TurnArbiter>(scheduler_, [this](Runner runner) {
        turns_ += runner == Runner::kTask ? 'T' : 'G';
        in_turn_();
        return next_;
      });
};

TEST_F(TurnArbiterTest, RequestsOfOneScopeShareAGuestTurn) {
  {
    const DeferralScope scope;
    arbiter_->Request();
    arbiter_->Request();
    EXPECT_EQ(TakeTurns(), "");
  }
  EXPECT_EQ(TakeTurns(), "G");
}

TEST_F(TurnArbiterTest, TaskServesDeadlinesAndRequestsWithoutAScope) {
  arbiter_->Request();
  EXPECT_EQ(TakeTurns(), "T");
  EXPECT_EQ(TakeTurns(), "");
  scheduler_.Advance(hours(1));
  EXPECT_TRUE(arbiter_->Await());
  RequestAsGuest(*arbiter_);
  EXPECT_EQ(TakeTurns(), "T") << "a guest does not overtake the task";
}

TEST_F(TurnArbiterTest, GuestLeavesEndlessInputToTheTask) {
  in_turn_ = [this] { std::jthread(RequestAsGuest, std::ref(*arbiter_)).join(); };
  RequestAsGuest(*arbiter_);
  EXPECT_EQ(TakeTurns(), "GGGT");
}

TEST_F(TurnArbiterTest, TurnsDoNotNest) {
  in_turn_ = [this] { RequestAsGuest(*arbiter_); };
  RequestAsGuest(*arbiter_);
  EXPECT_EQ(TakeTurns(), "GT");
}

TEST_F(TurnArbiterTest, TurnCanReserveTheNextForTheTask) {
  next_.admits_guests = false;
  RequestAsGuest(*arbiter_);
  RequestAsGuest(*arbiter_);
  EXPECT_EQ(TakeTurns(), "GT");
}

TEST_F(TurnArbiterTest, NoTurnFollowsClose) {
  {
    const DeferralScope scope;
    arbiter_->Request();
    arbiter_->Close();
    EXPECT_FALSE(arbiter_->Await());
  }
  arbiter_->Request();
  EXPECT_EQ(TakeTurns(), "");
}

TEST(GuestTurns, ProposeOnlySmallCommands) {
  for (const std::size_t bytes : {std::size_t{100}, std::size_t{2} << 20}) {
    std::string operations;
    EncodePut(operations, "key", std::string(bytes, 'v'));
    Command command;
    command.operations = operations;
    ElectedCluster cluster(3);
    cluster.world.admits_guests = true;
    cluster.world.Steps(20);
    TestReplica& leader = cluster.leader();
    const LogOverlay& log = leader.inspect().raft().log();
    const LogIndex before = log.LastIndex();
    {
      const DeferralScope scope;
      leader.replica().Submit(command, false, [](const CommandReply&) {});
    }
    EXPECT_EQ(log.LastIndex(), bytes == 100 ? before.Next() : before);
    leader.Poll().value();
    EXPECT_EQ(log.LastIndex(), before.Next());
  }
}

// A lost request hangs this test, because no deadline makes up for it.
TEST(TurnArbiterThreads, ServesEveryRequestOneTurnAtATime) {
  const std::shared_ptr<Scheduler> scheduler = MakeThreadScheduler();
  std::atomic<int> requested = 0;
  Mutex mutex;
  ConditionVariable changed;
  int served = 0;
  int running = 0;
  const auto arbiter = std::make_shared<TurnArbiter>(*scheduler, [&](Runner) {
    EXPECT_EQ(++running, 1);
    MutexLock lock(mutex);
    served = requested;
    changed.NotifyAll();
    --running;
    return TurnArbiter::Next{scheduler->clock().Now() + hours(1), served % 16 != 0};
  });
  const std::jthread task([&] {
    while (arbiter->Await()) {
      arbiter->RunIfDue();
    }
  });
  const auto request = [&] {
    for (int i = 0; i < 1'000; ++i) {
      const int mine = ++requested;
      i % 8 == 0 ? arbiter->Request() : RequestAsGuest(*arbiter);
      MutexLock lock(mutex);
      scheduler->Wait(mutex, changed, [&] { return served >= mine; });
    }
  };
  std::vector<std::jthread> clients(4);
  for (std::jthread& client : clients) {
    client = std::jthread(request);
  }
  clients.clear();
  arbiter->Close();
  MutexLock lock(mutex);
  EXPECT_EQ(served, 4'000);
}

}  // namespace
}  // namespace firn::turn_arbiter_test
