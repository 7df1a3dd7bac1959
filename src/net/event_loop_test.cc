// SPDX-License-Identifier: Apache-2.0
#include "net/event_loop.h"

#include <gtest/gtest.h>
#include <sys/eventfd.h>

#include <future>

#include "env/thread_scheduler.h"

namespace firn::net::event_loop_test {
namespace {

// Reports how many requests preceded its first run.
struct Batch final : DeferredWork, std::enable_shared_from_this<Batch> {
  void RunDeferred() override {
    if (!std::exchange(has_run, true)) {
      on_run();
      size.set_value(requests);
    }
  }

  std::function<void()> on_run = [] {};
  int requests = 0;
  bool has_run = false;
  std::promise<int> size;
};

class EventLoopTest : public testing::Test {
 protected:
  // Each of `rounds` successive rounds brings one request, and takes `duration`.
  void Bring(int rounds, std::chrono::milliseconds duration) {
    loop_.Post([this, rounds, duration] {
      ++batch_->requests;
      DeferralScope::Defer(*batch_);
      clock_.Advance(duration);
      if (rounds > 1) {
        Bring(rounds - 1, duration);
      }
    });
  }

  const std::shared_ptr<Scheduler> scheduler_ = MakeThreadScheduler();
  ManualClock clock_;
  const std::shared_ptr<Batch> batch_ = std::make_shared<Batch>();
  const std::unique_ptr<EventLoop> owner_ = EventLoop::Start("loop", *scheduler_, clock_).value();
  EventLoop& loop_ = *owner_;
};

TEST_F(EventLoopTest, DeferredWorkWaitsOnlyWhileRequestsArrive) {
  Bring(5, std::chrono::milliseconds(0));
  EXPECT_EQ(batch_->size.get_future().get(), 5);
}

TEST_F(EventLoopTest, DeferredWorkWaitsForALimitedTime) {
  Bring(5, std::chrono::milliseconds(1));
  EXPECT_EQ(batch_->size.get_future().get(), 1);
}

// Reports the first flush after it has got output.
struct Output final : EventLoop::Connection {
  int descriptor() const override { return file.get(); }
  void OnReady(std::uint32_t /*events*/) override {}
  void OnDeadline() override {}
  bool Flush() override {
    if (std::exchange(has_output, false)) {
      flushed.set_value(true);
    }
    return true;
  }

  posix::Descriptor file{::eventfd(0, EFD_CLOEXEC)};
  bool has_output = false;
  std::promise<bool> flushed;
};

TEST_F(EventLoopTest, FlushesWhatDeferredWorkHasWritten) {
  auto owned = std::make_unique<Output>();
  Output& output = *owned;
  loop_.PostAndWait([&] { loop_.Add(std::move(owned), 0); });
  batch_->on_run = [&] {
    output.has_output = true;
    loop_.Touch(output);
  };
  Bring(1, std::chrono::milliseconds(0));
  EXPECT_TRUE(output.flushed.get_future().get());
}

TEST_F(EventLoopTest, WakesForEveryPostFromAScope) {
  int count = 0;
  for (int i = 0; i < 100; ++i) {
    std::promise<void> done;
    DeferralScope scope;
    loop_.Post([&] { done.set_value(); });
    scope.RunWork();
    done.get_future().wait();
    loop_.PostAndWait([&] { ++count; });
  }
  EXPECT_EQ(count, 100);
}

}  // namespace
}  // namespace firn::net::event_loop_test
