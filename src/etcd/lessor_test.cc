// SPDX-License-Identifier: Apache-2.0
#include "etcd/lessor.h"

#include <gtest/gtest.h>

namespace firn::etcd::lessor_test {
namespace {

using std::chrono::milliseconds;
using Leases = std::vector<std::uint64_t>;

TEST(Lessor, ReportsExpiredLeaseUntilRevoked) {
  Lessor lessor;
  lessor.Grant(1, 10);
  lessor.Grant(2, 5);
  lessor.Pass(milliseconds(4'999));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{});
  lessor.Pass(milliseconds(1));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{2});
  EXPECT_EQ(lessor.TakeExpired(9), Leases{}) << "its revocation is on the way";
  lessor.NotePartialRevoke(2);
  lessor.NotePartialRevoke(1);
  EXPECT_EQ(lessor.TakeExpired(9), Leases{2});
  lessor.Pass(milliseconds(5'000));
  EXPECT_EQ(lessor.TakeExpired(1).size(), 1u);
  EXPECT_EQ(lessor.TakeExpired(1).size(), 1u);
  lessor.Revoke(1);
  lessor.Revoke(2);
  lessor.Pass(milliseconds(5'000));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{});
  EXPECT_EQ(lessor.size(), 0u);
}

TEST(Lessor, RenewsOnlyUnexpiredLeases) {
  Lessor lessor;
  lessor.Grant(1, 10);
  lessor.Pass(milliseconds(9'000));
  EXPECT_EQ(lessor.Answer({.lease = 1}),
            (LeaseAnswer{.exists = true, .granted_seconds = 10, .remaining_seconds = 1}));
  EXPECT_EQ(lessor.Answer({.lease = 1, .renews = true}),
            (LeaseAnswer{.exists = true, .granted_seconds = 10, .remaining_seconds = 10}));
  lessor.Pass(milliseconds(10'000));
  EXPECT_FALSE(lessor.Answer({.lease = 1, .renews = true}).exists) << "it was too late";
  EXPECT_EQ(lessor.Answer({.lease = 1}).remaining_seconds, 0u);
  EXPECT_FALSE(lessor.Answer({.lease = 2}).exists);
}

TEST(Lessor, ResetsTtlsOnBecomingLeader) {
  Lessor lessor;
  lessor.Grant(1, 10);
  lessor.Pass(milliseconds(20'000));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{1});
  lessor.BeginToLead();
  EXPECT_EQ(lessor.Answer({.lease = 1}).remaining_seconds, 10u);
  lessor.Pass(milliseconds(9'999));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{});
  lessor.Pass(milliseconds(1));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{1});
}

TEST(Lessor, ContinuesEachLeaseAtItsLoggedAge) {
  Lessor lessor;
  for (std::uint64_t lease = 1; lease <= 3; ++lease) {
    lessor.Grant(lease, 10, lease);
    lessor.BeginToLead();
    lessor.Pass(milliseconds(2'000));
    lessor.SetAges(lessor.TakeAgesIfDue().value().ages);
  }
  lessor.NoteChanges(std::vector{LeaseChangeOf(Renew{2}, TxnError::kNone, 4).value()});
  EXPECT_FALSE(lessor.IsInherited(2));
  lessor.Pass(milliseconds(60'000));  // Without a leader.
  lessor.BeginToLead();
  EXPECT_EQ(lessor.Answer({.lease = 1}).remaining_seconds, 4u);
  EXPECT_EQ(lessor.Answer({.lease = 2}).remaining_seconds, 10u);
  EXPECT_EQ(lessor.Answer({.lease = 3}).remaining_seconds, 8u);
}

TEST(Lessor, NeverRoundsADeadlineDown) {
  Lessor lessor;
  lessor.Pass(std::chrono::microseconds(900));
  lessor.Grant(1, 1);
  lessor.Pass(std::chrono::nanoseconds(999'999'999));
  EXPECT_EQ(lessor.TakeExpired(9), Leases{});
}

}  // namespace
}  // namespace firn::etcd::lessor_test
