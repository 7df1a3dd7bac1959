// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/demo_script.h"

#include <gtest/gtest.h>

namespace firn::cli::demo_script_test {
namespace {

using Action = DemoStep::Action;

TEST(DemoScript, ParsesSteps) {
  const std::vector<DemoStep> expected = {
      {.action = Action::kKill, .node = DemoStep::kLeader},
      {.action = Action::kWait, .duration = std::chrono::milliseconds(2500)},
      {.action = Action::kPause, .node = 3},
      {.action = Action::kRestart, .node = 3},
      {.action = Action::kKill, .node = DemoStep::kFollower},
      {.action = Action::kRestart, .node = DemoStep::kAll}};
  EXPECT_EQ(ParseDemoScript("kill leader; wait 2.5;pause 3 ;\n resume 3;kill follower;;restart;", 5)
                .value(),
            expected);
  EXPECT_TRUE(ParseDemoScript(" ; ", 5).value().empty());
}

TEST(DemoScript, NamesTheInvalidStep) {
  for (const char* script :
       {"kil leader", "kill", "kill 0", "kill 6", "kill 1 2", "wait", "wait -1", "wait soon",
        "wait 1e9", "wait nan", "restart leader", "pause 1x"}) {
    const auto steps = ParseDemoScript(std::string("wait 1; ") + script, 5);
    ASSERT_FALSE(steps) << script;
    EXPECT_NE(steps.error().context.find(script), std::string::npos) << steps.error().context;
  }
}

}  // namespace
}  // namespace firn::cli::demo_script_test
