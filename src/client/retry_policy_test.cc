// SPDX-License-Identifier: Apache-2.0
#include "client/calls/retry_policy.h"

#include <gtest/gtest.h>

#include "base/backoff.h"
#include "base/random.h"
#include "client/calls/failure.h"
#include "client/calls/transport_testing.h"
#include "firn/v1/kv.pb.h"

namespace firn::client::retry_policy_test {
namespace {

using std::chrono::milliseconds;
using Detail = v1::ErrorDetail;

TEST(Diagnosis, OnlyExplicitRejectionsCountAsNotApplied) {
  for (int number = Detail::Reason_MIN; number <= Detail::Reason_MAX; ++number) {
    const Reason reason = ParseReason(Detail::Reason_Name(number));
    EXPECT_EQ(static_cast<int>(reason), number) << "Reason differs from kv.proto";
    const Diagnosis diagnosis = Diagnose(FailsBecause(reason));
    const bool maybe_applied = reason == Reason::kUnspecified ||
                               reason == Reason::kOutcomeUnknown ||
                               reason == Reason::kNodeStopped || reason == Reason::kResultForgotten;
    EXPECT_EQ(diagnosis.maybe_applied, maybe_applied) << number;
  }
}

TEST(Diagnosis, CausesAndEffectsAreThoseOfTheProto) {
  ASSERT_EQ(std::ssize(rpc::kCauses), v1::Cause_ARRAYSIZE);
  EXPECT_EQ(static_cast<int>(rpc::Cause::kMembershipRefused), v1::CAUSE_MEMBERSHIP_REFUSED);
  for (int number = 0; number < v1::Cause_ARRAYSIZE; ++number) {
    EXPECT_EQ(Name(static_cast<rpc::Cause>(number)), v1::Cause_Name(number));
  }
  ASSERT_EQ(std::ssize(rpc::kEffectNames), v1::Effect_ARRAYSIZE);
  for (int number = 0; number < v1::Effect_ARRAYSIZE; ++number) {
    EXPECT_EQ(Name(static_cast<rpc::Effect>(number)), v1::Effect_Name(number));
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
  EXPECT_EQ(Diagnose(FailsBecause(Reason::kNotLeader)).remedy, Remedy::kTryNextNode);
  EXPECT_EQ(Diagnose(FailsBecause(Reason::kNotLeader, "a:1")).remedy, Remedy::kFollowRedirect);
}

TEST(Diagnosis, UnknownReasonsFallBackToTheStatusCode) {
  Attempt attempt = FailsBecause(static_cast<Reason>(99));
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
