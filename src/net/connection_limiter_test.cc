// SPDX-License-Identifier: Apache-2.0
#include "net/connection_limiter.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "limits/limit_testing.h"

namespace firn::net::connection_limiter_test {
namespace {

using Ids = std::vector<int>;
using std::chrono::seconds;

// Numbered connections under one limiter.
struct Port {
  explicit Port(ConnectionLimiter::Policy policy)
      : limiter(std::make_shared<ConnectionLimiter>(std::move(policy))) {}

  bool Admit(int id, ConnectionLimiter::Newcomer newcomer = {}) {
    newcomer.evict = [this, id] { evicted.push_back(id); };
    slots[id] = limiter->Admit(std::move(newcomer));
    return slots[id] != nullptr;
  }
  bool AdmitBusy(int id, const std::string& address = "") {
    const bool is_admitted = Admit(id, {.address = address});
    if (is_admitted) {
      slots[id]->MarkBusy();
    }
    return is_admitted;
  }

  std::shared_ptr<ConnectionLimiter> limiter;
  std::map<int, std::unique_ptr<ConnectionLimiter::Slot>> slots;
  Ids evicted;
};

TEST(ConnectionLimiter, LeavesRoomForOtherClients) {
  const ExpectedLimit limit(Limit::kConnections);
  Port port({.total = 2, .per_client = 1});
  EXPECT_TRUE(port.AdmitBusy(1, "a"));
  EXPECT_FALSE(port.AdmitBusy(2, "a"));
  EXPECT_TRUE(port.AdmitBusy(3, "b"));
  EXPECT_FALSE(port.AdmitBusy(4, "c"));
  port.slots.erase(1);
  EXPECT_TRUE(port.AdmitBusy(2, "a"));
}

TEST(ConnectionLimiter, EvictsTheLongestIdleConnection) {
  Port port({.total = 3});
  ASSERT_TRUE(port.AdmitBusy(1) && port.Admit(2) && port.Admit(3));
  port.slots[1]->MarkIdle();
  ASSERT_TRUE(port.Admit(4));
  EXPECT_FALSE(port.slots[4]->is_spare());
  port.slots[2]->MarkIdle();  // Too late.
  ASSERT_TRUE(port.Admit(5) && port.Admit(6) && port.Admit(7));
  EXPECT_EQ(port.evicted, (Ids{2, 3, 1, 4}));
}

TEST(ConnectionLimiter, AnIpv6NetworkAtItsLimitEvictsItsOwnConnection) {
  Port port({.total = 4, .per_client = 2});
  ASSERT_TRUE(port.Admit(1, {.address = "2001:db8:0:1::1"}));
  ASSERT_TRUE(port.Admit(2, {.address = "2001:db8::1"}));
  ASSERT_TRUE(port.Admit(3, {.address = "2001:db8::2"}));
  EXPECT_TRUE(port.Admit(4, {.address = "2001:db8::ffff:3"}));
  EXPECT_EQ(port.evicted, Ids{2});
}

TEST(ConnectionLimiter, EvictsLowerRanksFirstAndOnlyForNewcomersThatMay) {
  Port port({.total = 2});
  ASSERT_TRUE(port.Admit(1, {.rank = 9}) && port.Admit(2, {.rank = 8}));
  EXPECT_FALSE(port.Admit(3, {.may_evict = false}));
  EXPECT_TRUE(port.Admit(4));
  EXPECT_EQ(port.evicted, Ids{2});
}

TEST(ConnectionLimiter, AdmitsSparesWhenAllAreBusy) {
  Port port({.total = 2, .spares = 1});
  ASSERT_TRUE(port.AdmitBusy(1) && port.AdmitBusy(2) && port.Admit(3));
  EXPECT_TRUE(port.slots[3]->is_spare());
  ASSERT_TRUE(port.AdmitBusy(4));
  EXPECT_TRUE(port.slots[4]->is_spare());
  EXPECT_EQ(port.evicted, Ids{3});
  EXPECT_FALSE(port.Admit(5));
  port.slots.erase(4);
  port.slots.erase(1);
  ASSERT_TRUE(port.Admit(6));
  EXPECT_FALSE(port.slots[6]->is_spare());
}

TEST(ConnectionLimiter, ASpareOfAnEarlierLimiterStaysOneAndFreesAPlace) {
  Port port({.total = 9, .spares = 1});
  ASSERT_TRUE(port.Admit(1) && port.Admit(2, {.is_spare = true}));
  EXPECT_TRUE(port.slots[2]->is_spare());
  EXPECT_EQ(port.evicted, Ids{1});
}

TEST(ConnectionLimiter, EvictsAllWhoseGraceHasEnded) {
  ManualClock clock;
  Port port({.total = 4, .grace = ConnectionLimiter::Grace{clock, seconds(5)}});
  ASSERT_TRUE(port.Admit(1) && port.AdmitBusy(2) && port.Admit(3));
  clock.Advance(seconds(4));
  ASSERT_TRUE(port.Admit(4));
  EXPECT_FALSE(port.Admit(5));
  clock.Advance(seconds(1));
  EXPECT_TRUE(port.Admit(5));
  EXPECT_EQ(port.evicted, (Ids{1, 3}));
}

TEST(ConnectionLimiter, TakesOwnThenCommonThenSpareDescriptors) {
  const ExpectedLimit limit(Limit::kDescriptors);
  const auto one = [] { return std::make_shared<DescriptorPool>(1); };
  const auto common = one();
  Port monitored({.total = 9, .descriptors = {one(), common, one()}});
  Port other({.total = 9, .descriptors = {one(), common}});
  for (int id = 1; id <= 3; ++id) {
    ASSERT_TRUE(monitored.AdmitBusy(id));
    EXPECT_EQ(monitored.slots[id]->is_spare(), id == 3);
  }
  EXPECT_FALSE(monitored.Admit(4));
  EXPECT_TRUE(other.AdmitBusy(1));
  EXPECT_FALSE(other.Admit(2));
  monitored.slots.erase(2);
  EXPECT_TRUE(other.Admit(2));
}

TEST(ConnectionLimiter, AnEvictedConnectionKeepsItsDescriptorUntilItCloses) {
  Port port({.total = 9, .descriptors = {.common = std::make_shared<DescriptorPool>(1)}});
  ASSERT_TRUE(port.Admit(1));
  EXPECT_FALSE(port.Admit(2));
  EXPECT_EQ(port.evicted, Ids{1});
  port.slots.erase(1);
  EXPECT_TRUE(port.Admit(2));
}

}  // namespace
}  // namespace firn::net::connection_limiter_test
