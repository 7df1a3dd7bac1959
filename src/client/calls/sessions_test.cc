// SPDX-License-Identifier: Apache-2.0
#include "client/calls/sessions.h"

#include <gtest/gtest.h>

namespace firn::client::sessions_test {
namespace {

class SessionsTest : public ::testing::Test {
 protected:
  void Take() {
    sessions_.Take([this](const Reply<RequestTag>& tag) {
      if (tag) {
        taken_.push_back(*tag);
      } else {
        ++refused_;
      }
    });
  }

  int opened_ = 0;
  int refused_ = 0;
  std::vector<RequestTag> taken_;
  Sessions sessions_{[this] { ++opened_; }};
};

TEST_F(SessionsTest, OpensOneSessionForAllWaiters) {
  Take();
  Take();
  EXPECT_EQ(opened_, 1);
  EXPECT_TRUE(taken_.empty());
  sessions_.Opened(9);
  EXPECT_EQ(taken_, (std::vector<RequestTag>{{9, 1}, {9, 2}}));
}

TEST_F(SessionsTest, ReportsAFailedOpenToAllWaitersAndRetriesOnDemand) {
  Take();
  Take();
  sessions_.Opened(Failure{FailureKind::kUnavailable, "connection refused"});
  EXPECT_EQ(refused_, 2);
  Take();
  EXPECT_EQ(opened_, 2);
}

TEST_F(SessionsTest, KeepsIdsWithinTheWindow) {
  Take();
  sessions_.Opened(9);
  for (std::uint64_t i = 0; i < 2 * Sessions::kWindow; ++i) {
    Take();
  }
  EXPECT_EQ(taken_.size(), Sessions::kInFlightMax);
  for (std::uint64_t sequence = 3; sequence < 300; ++sequence) {
    sessions_.Return({9, sequence});
  }
  EXPECT_EQ(taken_.size(), Sessions::kWindow);
  sessions_.Return({9, 2});
  EXPECT_EQ(taken_.size(), Sessions::kWindow);  // Only the oldest id moves the window.
  sessions_.Return({9, 1});
  EXPECT_EQ(taken_.size(), 299 + Sessions::kInFlightMax);
  EXPECT_EQ(opened_, 1);
}

TEST_F(SessionsTest, PassesSlowRequestsInABoundedNumberOfSessions) {
  Take();
  for (std::uint64_t session = 1; session <= Sessions::kSessionsMax; ++session) {
    ASSERT_EQ(opened_, static_cast<int>(session));
    sessions_.Opened(session);
    for (std::uint64_t sequence = 2; sequence <= Sessions::kWindow; ++sequence) {
      Take();
      ASSERT_EQ(taken_.back(), (RequestTag{session, sequence}));
      sessions_.Return({session, sequence});
    }
    Take();
  }
  EXPECT_EQ(opened_, static_cast<int>(Sessions::kSessionsMax));
  sessions_.Return({3, 1});
  EXPECT_EQ(taken_.back(), (RequestTag{3, Sessions::kWindow + 1}));
}

TEST_F(SessionsTest, IgnoresExpiryOfAStaleSession) {
  Take();
  sessions_.Opened(9);
  sessions_.Expired(8);
  EXPECT_EQ(sessions_.TryTake(), (RequestTag{9, 2}));
  sessions_.Expired(9);
  sessions_.Expired(9);
  EXPECT_EQ(opened_, 1);  // There are no waiters.
  Take();
  EXPECT_EQ(opened_, 2);
  sessions_.Opened(10);
  sessions_.Return({9, 1});
  EXPECT_EQ(taken_.back(), (RequestTag{10, 1}));
}

}  // namespace
}  // namespace firn::client::sessions_test
