// SPDX-License-Identifier: Apache-2.0
//
// The order in which holds and writers proceed. No hold times out here.
#include "db/write/write_gate.h"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "db/read/expiry_margin.h"
#include "env/testing/stepped_scheduler.h"
#include "wal/operations.h"

namespace firn::write_gate_test {
namespace {

constexpr std::chrono::hours kLimit{1};

thread_local std::optional<std::promise<void>> stopped;

// Tells the test that this thread has blocked or finished.
void NoteStopped() {
  if (auto promise = std::exchange(stopped, std::nullopt)) {
    promise->set_value();
  }
}

class BlockingScheduler final : public Scheduler {
 public:
  void Submit(Lane, std::function<void()>) override {}
  std::unique_ptr<LaneQueue> OpenLane(const LaneOptions&) override { return nullptr; }
  unsigned threads() const override { return 0; }
  bool OfferWork(Lane::Work, std::function<bool()>) override { return false; }
  TimerId Every(std::chrono::nanoseconds, std::function<void()>) override { return {}; }
  void Cancel(TimerId) override {}
  void Wait(Mutex& mutex, ConditionVariable& condition, const std::function<bool()>& done) override
      FIRN_REQUIRES(mutex) {
    while (!done()) {
      awaited.insert(&condition);
      NoteStopped();
      condition.Wait(mutex);
    }
  }
  bool WaitFor(Mutex& mutex, ConditionVariable& condition, std::chrono::nanoseconds,
               const std::function<bool()>& done) override FIRN_REQUIRES(mutex) {
    Wait(mutex, condition, done);
    return true;
  }
  void Pause(std::chrono::nanoseconds) override {}
  const Clock& clock() const override { return time_.clock(); }

  std::set<const ConditionVariable*> awaited;

 private:
  SteppedScheduler time_{1};
};

// Each letter is a key that is read and written.
Footprint Updating(const std::string& letters) {
  KeySet keys;
  for (const char letter : letters) {
    keys.AddRange({{letter}, std::string{letter, '\0'}});
  }
  return {keys, keys};
}

class WriteGateOrder : public testing::Test {
 protected:
  // Returns once `action` has blocked or finished.
  void Start(const std::function<void()>& action) {
    std::promise<void> promise;
    const std::future<void> has_stopped = promise.get_future();
    threads_.push_back(std::async(std::launch::async, [action, &promise] {
      stopped = std::move(promise);
      action();
      NoteStopped();
    }));
    has_stopped.wait();
  }
  void StartHold(const std::string& letters) {
    Start([this, letters] {
      const WriteGate::Hold hold(gate_, Updating(letters), kLimit);
      order_ += "hold " + letters + ", ";
    });
  }
  void Write(const std::string& key) {
    std::string operations;
    EncodeDelete(operations, key);
    const auto commit = [&] {
      order_ += "write " + key + ", ";
      return Result<void>();
    };
    gate_.Pass(operations, commit).value();
  }
  std::string Finish() {
    first_.reset();
    threads_.clear();
    return order_;
  }

  BlockingScheduler scheduler_;
  WriteGate gate_{scheduler_, [](std::span<const std::string> keys) {
                    return keys.empty() || keys.front() != "expiring" ? kLimit
                                                                      : std::chrono::hours(0);
                  }};
  std::string order_;
  std::vector<std::future<void>> threads_;
  std::optional<WriteGate::Hold> first_{std::in_place, gate_, Updating("a"), kLimit};
};

TEST_F(WriteGateOrder, OverlappingHoldsBeginInOrderOfArrival) {
  StartHold("ab");
  StartHold("b");
  StartHold("c");
  EXPECT_EQ(Finish(), "hold c, hold ab, hold b, ");
}

TEST_F(WriteGateOrder, AHoldOnAllKeysStopsWaitingOnlyForAKeyThatItRenews) {
  KeySet all;
  all.AddRange({});
  for (const std::string key : {"lasting", "expiring"}) {
    Start([this, all, key] {
      const WriteGate::Hold hold(gate_, {all, all, {key}}, kLimit);
      order_ += key + ", ";
    });
  }
  EXPECT_EQ(Finish(), "expiring, lasting, ");
}

TEST(ExpiryMargin, AColdKeyIsNeitherDownloadedNorCounted) {
  const auto get = [](std::string_view key) -> Result<TracedRead> {
    if (key == "cold") {
      FIRN_TRY(LocalReadScope::MayAskStore());
      ADD_FAILURE() << "a download";
    }
    return TracedRead{.value = "", .sequence = {}, .trace = {.expires = UnixTime(900)}};
  };
  const std::string keys[] = {"cold", "warm"};
  EXPECT_EQ(ShortestLifeOf(keys, UnixTime(100), get).count(), 800);
}

TEST_F(WriteGateOrder, QueuedHoldsAreWokenOneByOne) {
  for (int i = 0; i < 3; ++i) {
    StartHold("a");
  }
  EXPECT_EQ(Finish(), "hold a, hold a, hold a, ");
  EXPECT_EQ(scheduler_.awaited.size(), 3U);
}

TEST_F(WriteGateOrder, AWriterDoesNotWaitForQueuedHolds) {
  StartHold("ab");
  Start([this] { Write("a"); });
  Start([this] { Write("b"); });
  EXPECT_EQ(Finish(), "write b, write a, hold ab, ");
}

TEST_F(WriteGateOrder, TheOlderHolderWinsIfTwoWriteEachOthersKeys) {
  Start([this] {
    const WriteGate::Hold younger(gate_, Updating("b"), kLimit);
    Write("a");
    EXPECT_TRUE(younger.outcome().is_disturbed);
  });
  Write("b");
  EXPECT_FALSE(first_->outcome().is_disturbed);
  EXPECT_EQ(Finish(), "write b, write a, ");
}

}  // namespace
}  // namespace firn::write_gate_test
