// SPDX-License-Identifier: Apache-2.0
//
// The fault injection steps of `firn demo`. They come from key presses or from a script such as
// "kill leader; wait 3; restart".
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

struct DemoStep {
  enum class Action : std::uint8_t { kKill, kPause, kRestart, kWait };
  // `node` is a node number from 1, or one of these.
  static constexpr int kAll = 0;
  static constexpr int kLeader = -1;
  static constexpr int kFollower = -2;

  Action action = Action::kWait;
  int node = kAll;
  std::chrono::milliseconds duration{0};  // For kWait.

  friend bool operator==(const DemoStep&, const DemoStep&) = default;
};

// Parses semicolon-separated steps: "kill TARGET", "pause TARGET", "restart [NODE]", "wait
// SECONDS". TARGET is "leader", "follower" or a node number. kInvalidArgument names the bad step.
Result<std::vector<DemoStep>> ParseDemoScript(std::string_view script, int nodes);

}  // namespace firn::cli
