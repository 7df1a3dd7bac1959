// SPDX-License-Identifier: Apache-2.0
#include "server/status/member_survey.h"

#include <gtest/gtest.h>

#include "server/status/report_testing.h"

namespace firn::server::member_survey_test {
namespace {

class MemberSurveyTest : public testing::Test {
 protected:
  // Returns the number of calls that begin.
  std::size_t Run(int seconds, int readers, bool completes = true) {
    const std::size_t before = posted_;
    for (int second = 0; second < seconds; ++second) {
      clock_.Advance(MemberSurvey::kInterval);
      for (int reader = 0; reader < readers; ++reader) {
        survey_.Read();
      }
      survey_.Poll(report_);
      for (; completes && !calls_.empty(); calls_.pop_back()) {
        calls_.back()();
      }
    }
    return posted_ - before;
  }

  ManualClock clock_;
  NodeReport report_ = ReportOfALeader();
  Result<MemberSummary> reply_ = MemberSummary{.version = "1", .window_ms = 1};
  std::vector<std::function<void()>> calls_;
  std::size_t posted_ = 0;
  MemberSurvey survey_{{.clock = clock_,
                        .ask = [this](const MemberStatus&) { return reply_; },
                        .post =
                            [this](std::function<void()> call) {
                              ++posted_;
                              calls_.push_back(std::move(call));
                            }}};
};

TEST_F(MemberSurveyTest, CallsDoNotGrowWithReadersAndAreRareWithoutThem) {
  EXPECT_EQ(Run(100, 0), 4U);
  EXPECT_FALSE(survey_.Read().at({2}).is_fresh);
  EXPECT_EQ(Run(10, 1), 10U);
  EXPECT_EQ(Run(10, 100), 10U);
  EXPECT_TRUE(survey_.Read().at({2}).is_fresh);
  EXPECT_LE(Run(20, 0), 20U);
  EXPECT_EQ(Run(90, 0), 3U);
}

TEST_F(MemberSurveyTest, HangingMemberGetsOneCallAndItsSummaryExpires) {
  Run(1, 1);
  EXPECT_EQ(Run(10, 1, false), 1U);
  EXPECT_FALSE(survey_.Read().at({2}).is_fresh);
}

TEST_F(MemberSurveyTest, LearnsWhoArchivesWithoutReadersButNotFromAStartingMember) {
  using Known = std::map<NodeId, bool>;
  const MemberSummary starting =
      SummarizeMember({.version = "1", .durability = "", .startup_status = "opening"});
  NodeReport serving = ReportOfALeader();
  serving.activity.recent.time = std::chrono::seconds(1);
  reply_ = starting;
  Run(1, 0);
  EXPECT_EQ(survey_.HasArchive(), Known());
  reply_ = SummarizeMember(serving);
  Run(1, 0);
  EXPECT_EQ(survey_.HasArchive(), (Known{{{2}, true}}));
  reply_ = starting;  // The restart was too quick to make the member unreachable.
  Run(30, 0);
  EXPECT_EQ(survey_.HasArchive(), (Known{{{2}, true}}));
  serving.archive.reset();
  reply_ = SummarizeMember(serving);
  Run(1, 0);
  EXPECT_EQ(survey_.HasArchive(), (Known{{{2}, false}}));
}

TEST_F(MemberSurveyTest, ForgetsARemovedMember) {
  Run(1, 1);
  report_.replica.members.pop_back();
  Run(1, 1);
  EXPECT_TRUE(survey_.Read().empty());
}

}  // namespace
}  // namespace firn::server::member_survey_test
