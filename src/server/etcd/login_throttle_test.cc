// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/login_throttle.h"

#include <gtest/gtest.h>

#include <vector>

#include "limits/limit_testing.h"

namespace firn::server::login_throttle_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::nanoseconds;

class LoginThrottleTest : public testing::Test {
 protected:
  // Waits out the throttle, fails a login, and returns the delay.
  milliseconds Guess(const std::string& user, const std::string& address) {
    const nanoseconds delay = throttle_.Reserve(user, address).value();
    clock_.Advance(delay);
    throttle_.NoteFailure(user, address);
    return std::chrono::duration_cast<milliseconds>(delay);
  }

  ManualClock clock_;
  LoginThrottle throttle_{clock_};
};

TEST_F(LoginThrottleTest, GuessesGetSlowerUpToALimit) {
  std::vector<std::int64_t> delays;
  delays.reserve(9);
  for (int i = 0; i < 9; ++i) {
    delays.push_back(Guess("root", "10.0.0.9").count());
  }
  EXPECT_EQ(delays, (std::vector<std::int64_t>{0, 0, 0, 250, 500, 1'000, 2'000, 2'000, 2'000}));
}

TEST_F(LoginThrottleTest, AnAddressWithoutFailuresNeverWaits) {
  for (int i = 0; i < 50; ++i) {
    Guess("root", "10.0.0.9");
  }
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.1"), nanoseconds(0));
  // After its first failure, the user's failures from other addresses count too.
  throttle_.NoteFailure("root", "10.0.0.1");
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.1"), LoginThrottle::kDelayMax);
}

TEST_F(LoginThrottleTest, AnAddressThatTriesManyUsersIsSlowedDownToo) {
  for (int i = 0; i < 20; ++i) {
    Guess("user" + std::to_string(i), "10.0.0.9");
  }
  EXPECT_EQ(throttle_.Reserve("another", "10.0.0.9"), LoginThrottle::kDelayMax);
}

TEST_F(LoginThrottleTest, QueuesConcurrentAttemptsAndRejectsExcess) {
  const ExpectedLimit limit(Limit::kLoginDelay);
  for (int i = 0; i < 10; ++i) {
    Guess("root", "10.0.0.9");
  }
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.9"), milliseconds(2'000));
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.9"), milliseconds(4'000));
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.9"), std::nullopt);
  clock_.Advance(milliseconds(2'000));
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.9"), milliseconds(4'000));
}

TEST_F(LoginThrottleTest, AStalePasswordDoesNotDelayOtherUsersAtItsAddress) {
  for (int i = 0; i < 50; ++i) {
    Guess("stale", "10.0.0.9");
  }
  while (throttle_.Reserve("stale", "10.0.0.9")) {
  }
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(throttle_.Reserve("good", "10.0.0.9"), nanoseconds(0));
  }
  EXPECT_EQ(Guess("clumsy", "10.0.0.9").count(), 0);
  EXPECT_LE(throttle_.Reserve("clumsy", "10.0.0.9").value(), LoginThrottle::kDelayMin);
}

TEST_F(LoginThrottleTest, UsersThatKeepFailingAtOneAddressShareAQueue) {
  for (int i = 0; i < 30; ++i) {
    Guess("user" + std::to_string(i % 3), "10.0.0.9");
  }
  EXPECT_EQ(throttle_.Reserve("user0", "10.0.0.9"), milliseconds(2'000));
  EXPECT_EQ(throttle_.Reserve("user1", "10.0.0.9"), milliseconds(4'000));
  EXPECT_EQ(throttle_.Reserve("user2", "10.0.0.9"), std::nullopt);
}

TEST_F(LoginThrottleTest, AUserWhoHasLoggedInWaitsOnlyForItsOwnFailures) {
  throttle_.NoteSuccess("good", "10.0.0.9");
  for (int i = 0; i < 20; ++i) {
    Guess("user" + std::to_string(i), "10.0.0.9");
  }
  for (int i = 0; i < LoginThrottle::kFreeFailures; ++i) {
    EXPECT_EQ(Guess("good", "10.0.0.9").count(), 0);
  }
  throttle_.NoteSuccess("good", "10.0.0.9");
  EXPECT_EQ(Guess("good", "10.0.0.9"), LoginThrottle::kDelayMin);
}

TEST_F(LoginThrottleTest, FailuresAreForgotten) {
  for (int i = 0; i < 50; ++i) {
    Guess("root", "10.0.0.9");
  }
  clock_.Advance(LoginThrottle::kDecayInterval * 10);
  EXPECT_EQ(throttle_.Reserve("root", "10.0.0.9"), nanoseconds(0));
  EXPECT_EQ(Guess("root", "10.0.0.9").count(), 0);
}

TEST_F(LoginThrottleTest, CountsIpv6NetworkAsOneAddress) {
  for (int i = 0; i < 10; ++i) {
    Guess("root", "2001:db8:0:1::" + std::to_string(i));
  }
  EXPECT_EQ(throttle_.Reserve("root", "2001:db8:0:1::99"), LoginThrottle::kDelayMax);
  EXPECT_EQ(throttle_.Reserve("root", "2001:db8:0:2::1"), nanoseconds(0));
}

TEST_F(LoginThrottleTest, MemoryIsBounded) {
  const ExpectedLimit limit(Limit::kLoginFailures);
  for (std::size_t i = 0; i < LoginThrottle::kEntriesMax + 100; ++i) {
    throttle_.NoteFailure("user" + std::to_string(i), "host" + std::to_string(i));
    throttle_.NoteSuccess("user" + std::to_string(i), "host");
  }
  EXPECT_LE(throttle_.size(), LoginThrottle::kEntriesMax);
}

}  // namespace
}  // namespace firn::server::login_throttle_test
