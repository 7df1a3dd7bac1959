// SPDX-License-Identifier: Apache-2.0

#include "server/etcd/password_workers.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <vector>

#include "base/wait_testing.h"
#include "env/thread_scheduler.h"
#include "limits/limit_testing.h"

namespace firn::server::password_workers_test {
namespace {

class PasswordWorkTest : public testing::Test {
 protected:
  // Keeps the only thread busy until `go_on_`.
  void Occupy() {
    std::promise<void> begun;
    work_.Run([&](const rpc::RpcStatus&) {
      begun.set_value();
      go_on_.get_future().wait();
    });
    begun.get_future().wait();
  }

  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  ManualClock clock_;
  std::promise<void> go_on_;
  PasswordWorkers work_{*scheduler_, clock_, 1};
};

TEST_F(PasswordWorkTest, RejectsTasksImmediatelyWhenQueueIsFull) {
  const ExpectedLimit limit(Limit::kPasswordQueue);
  Occupy();
  std::atomic<std::size_t> done = 0;
  for (std::size_t i = 0; i < PasswordWorkers::kQueuedMax; ++i) {
    work_.Run([&done](const rpc::RpcStatus& status) { done += status.ok() ? 1 : 0; });
  }
  rpc::RpcCode code = rpc::RpcCode::kOk;
  work_.Run([&code](const rpc::RpcStatus& status) { code = status.code; });
  EXPECT_EQ(code, rpc::RpcCode::kResourceExhausted);
  go_on_.set_value();
  std::promise<void> last;
  // The queue has room again, at the latest when its tasks are done.
  WaitUntil([&] { return done >= PasswordWorkers::kQueuedMax; });
  work_.Run([&last](const rpc::RpcStatus& status) {
    EXPECT_TRUE(status.ok());
    last.set_value();
  });
  last.get_future().wait();
}

TEST_F(PasswordWorkTest, ADelayedTaskRunsWhenItIsDue) {
  std::promise<rpc::RpcCode> ran;
  std::future<rpc::RpcCode> code = ran.get_future();
  work_.RunAfter(std::chrono::seconds(2),
                 [&ran](const rpc::RpcStatus& status) { ran.set_value(status.code); });
  clock_.Advance(std::chrono::seconds(1));
  work_.Poll();
  EXPECT_EQ(code.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  clock_.Advance(std::chrono::seconds(1));
  work_.Poll();
  EXPECT_EQ(code.get(), rpc::RpcCode::kOk);
}

TEST_F(PasswordWorkTest, StopRejectsWaitingTasks) {
  std::vector<rpc::RpcCode> codes;
  const auto note = [&codes](const rpc::RpcStatus& status) { codes.push_back(status.code); };
  work_.RunAfter(std::chrono::seconds(2), note);
  Occupy();
  std::promise<rpc::RpcCode> queued;
  work_.Run([&queued](const rpc::RpcStatus& status) { queued.set_value(status.code); });
  work_.Stop();
  work_.RunAfter(std::chrono::seconds(2), note);
  EXPECT_EQ(codes,
            (std::vector<rpc::RpcCode>{rpc::RpcCode::kUnavailable, rpc::RpcCode::kUnavailable}));
  go_on_.set_value();
  EXPECT_EQ(queued.get_future().get(), rpc::RpcCode::kUnavailable);
}

}  // namespace

}  // namespace firn::server::password_workers_test
