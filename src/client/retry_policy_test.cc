// SPDX-License-Identifier: Apache-2.0
#include "client/retry_policy.h"

#include <gtest/gtest.h>

#include "base/backoff.h"
#include "base/random.h"
#include "client/failure.h"
#include "client/transport_testing.h"

namespace firn::client::retry_policy_test {
namespace {

using std::chrono::milliseconds;
using Detail = v1::ErrorDetail;

TEST(Diagnosis, OnlyExplicitRejectionsCountAsNotApplied) {
  for (int reason = Detail::Reason_MIN; reason <= Detail::Reason_MAX; ++reason) {
    const Diagnosis diagnosis = Diagnose(FailsBecause(static_cast<Detail::Reason>(reason)));
    const bool maybe_applied = reason == Detail::REASON_UNSPECIFIED ||
                               reason == Detail::OUTCOME_UNKNOWN ||
                               reason == Detail::NODE_STOPPED || reason == Detail::RESULT_FORGOTTEN;
    EXPECT_EQ(diagnosis.maybe_applied, maybe_applied) << reason;
  }
}

// When a node runs low on memory, gRPC may abort any call, even one that has committed.
TEST(Diagnosis, BareStatusCountsAsNotAppliedOnlyForRequestErrors) {
  for (int code = 1; code <= static_cast<int>(rpc::RpcCode::kUnauthenticated); ++code) {
    const auto status = static_cast<rpc::RpcCode>(code);
    const bool is_fault_of_request =
        status == rpc::RpcCode::kInvalidArgument || status == rpc::RpcCode::kOutOfRange ||
        status == rpc::RpcCode::kUnimplemented || status == rpc::RpcCode::kPermissionDenied ||
        status == rpc::RpcCode::kUnauthenticated || status == rpc::RpcCode::kAborted;
    EXPECT_EQ(Diagnose(FailsWith(status)).maybe_applied, !is_fault_of_request) << code;
  }
  EXPECT_EQ(Diagnose(FailsWith(rpc::RpcCode::kResourceExhausted)).remedy, Remedy::kRetrySameNode);
}

TEST(Diagnosis, UnsentRequestWasNotApplied) {
  EXPECT_EQ(Diagnose(Unreachable()),
            (Diagnosis{.remedy = Remedy::kTryNextNode, .kind = FailureKind::kUnavailable}));
}

TEST(Diagnosis, RedirectsOnlyIfALeaderIsNamed) {
  EXPECT_EQ(Diagnose(FailsBecause(Detail::NOT_LEADER)).remedy, Remedy::kTryNextNode);
  EXPECT_EQ(Diagnose(FailsBecause(Detail::NOT_LEADER, "a:1")).remedy, Remedy::kFollowRedirect);
}

TEST(Diagnosis, UnknownReasonsFallBackToTheStatusCode) {
  Attempt attempt = FailsBecause(static_cast<Detail::Reason>(99));
  attempt.code = rpc::RpcCode::kInvalidArgument;
  EXPECT_EQ(Diagnose(attempt), (Diagnosis{.kind = FailureKind::kInvalid}));
}

TEST(BackOff, StaysWithinItsBoundAndUsesAllOfIt) {
  Random random(3);
  const ExponentialBackoff limits{.first = milliseconds(8), .last = milliseconds(50)};
  for (int before = 0; before < 40; ++before) {
    milliseconds longest(0);
    for (int i = 0; i < 500; ++i) {
      longest = std::max(longest, FullJitter(limits.Delay(before), random));
    }
    EXPECT_EQ(longest, std::min(milliseconds(8) * (1 << std::min(before, 10)), milliseconds(50)));
  }
}

}  // namespace

}  // namespace firn::client::retry_policy_test
