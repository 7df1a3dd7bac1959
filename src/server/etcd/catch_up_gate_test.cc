// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/catch_up_gate.h"

#include <gtest/gtest.h>

#include <string>

#include "limits/limit_testing.h"

namespace firn::server::catch_up_gate_test {
namespace {

class CatchUpGateTest : public testing::Test {
 protected:
  void Enter() {
    gate_.Enter([this](bool is_admitted) { verdicts_ += is_admitted ? '+' : '-'; });
  }

  ManualClock clock_;
  CatchUpGate gate_{clock_};
  std::string verdicts_;
};

TEST_F(CatchUpGateTest, HoldsClientsUntilTheyTimeOutOrTheMemberHasCaughtUp) {
  Enter();
  clock_.Advance(CatchUpGate::kTimeout);
  Enter();
  gate_.Poll(false);
  EXPECT_EQ(verdicts_, "-");
  gate_.Poll(true);
  EXPECT_EQ(verdicts_, "-+");
  gate_.Poll(false);
  Enter();
  EXPECT_EQ(verdicts_, "-++") << "losing the quorum later does not close it";
}

TEST_F(CatchUpGateTest, RejectsClientsWhenTooManyWaitOrTheMemberStops) {
  const ExpectedLimit limit(Limit::kCatchUpQueue);
  for (std::size_t i = 0; i <= CatchUpGate::kWaitingMax; ++i) {
    Enter();
  }
  EXPECT_EQ(verdicts_, "-");
  gate_.Abandon();
  gate_.Poll(true);
  Enter();
  EXPECT_EQ(verdicts_, std::string(CatchUpGate::kWaitingMax + 2, '-'));
}

}  // namespace
}  // namespace firn::server::catch_up_gate_test
