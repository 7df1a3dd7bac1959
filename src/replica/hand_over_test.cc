// SPDX-License-Identifier: Apache-2.0
#include "replica/hand_over.h"

#include <gtest/gtest.h>

namespace firn::hand_over_test {
namespace {

constexpr LeaderStatus::Candidate kHealthy{.id = {2}, .match = {7}};
constexpr LeaderStatus::Candidate kFarAhead{.id = {3}, .match = {6}, .is_far_ahead = true};
constexpr LeaderStatus::Candidate kSlow{.id = {4}, .match = {8}, .keeps_up = false};
constexpr LeaderStatus::Candidate kDamaged{
    .id = {5}, .match = {9}, .is_store_damaged = true, .is_far_ahead = true};

TEST(HandOver, PrefersAnIntactStoreThenSpeedThenTheLongestLog) {
  EXPECT_EQ(PickSuccessor({.candidates = {kDamaged, kSlow}}), kSlow.id);
  EXPECT_EQ(PickSuccessor({.candidates = {kSlow, kFarAhead, kHealthy}}), kHealthy.id);
}

TEST(HandOver, NeedsAMemberThatIsBetterOff) {
  EXPECT_EQ(DecideHandOver({.candidates = {kFarAhead}}), NodeId{});
  EXPECT_EQ(DecideHandOver({.is_behind = true, .candidates = {kHealthy, kDamaged}}), NodeId{});
  EXPECT_EQ(DecideHandOver({.is_behind = true, .candidates = {kHealthy, kFarAhead}}), kFarAhead.id);
  EXPECT_EQ(DecideHandOver({.is_store_damaged = true, .candidates = {kDamaged}}), NodeId{});
  EXPECT_EQ(DecideHandOver({.is_log_damaged = true, .candidates = {kDamaged}}), kDamaged.id);
}

TEST(HandOver, ForLackOfSpaceGoesBackOnlyAsALastResort) {
  LeaderStatus status{.lacks_space = true, .predecessor = kHealthy.id, .candidates = {kHealthy}};
  EXPECT_EQ(DecideHandOver(status), kHealthy.id);
  status.candidates.push_back(kFarAhead);
  EXPECT_EQ(DecideHandOver(status), kFarAhead.id);
}

TEST(HandOver, IsNotRepeatedAtOnceByALeaderThatCanStillServe) {
  LeaderStatus status{.is_store_damaged = true,
                      .is_behind = true,
                      .has_tried_recently = true,
                      .candidates = {kFarAhead}};
  EXPECT_EQ(DecideHandOver(status), NodeId{});
  status.is_removed = true;
  EXPECT_EQ(DecideHandOver(status), kFarAhead.id);
}

}  // namespace
}  // namespace firn::hand_over_test
