// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/demo_script.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string>

#include "base/check.h"
#include "base/duration.h"

namespace firn::cli {
namespace {

using Action = DemoStep::Action;

constexpr std::chrono::hours kWaitMax{1};

std::string_view TakeWord(std::string_view& text) {
  constexpr std::string_view kBlanks = " \t\n";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  const std::string_view word = text.substr(0, std::min(text.find_first_of(kBlanks), text.size()));
  text.remove_prefix(word.size());
  return word;
}

std::optional<Action> ParseAction(std::string_view word) {
  if (word == "kill") {
    return Action::kKill;
  }
  if (word == "pause") {
    return Action::kPause;
  }
  if (word == "restart" || word == "resume") {
    return Action::kRestart;
  }
  if (word == "wait") {
    return Action::kWait;
  }
  return std::nullopt;
}

std::optional<int> ParseTarget(Action action, std::string_view word, int nodes) {
  if (action == Action::kRestart && word.empty()) {
    return DemoStep::kAll;
  }
  if (action != Action::kRestart && word == "leader") {
    return DemoStep::kLeader;
  }
  if (action != Action::kRestart && word == "follower") {
    return DemoStep::kFollower;
  }
  int node = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), node);
  const bool is_node =
      error == std::errc() && end == word.data() + word.size() && node >= 1 && node <= nodes;
  return is_node ? std::optional(node) : std::nullopt;
}

Result<DemoStep> ParseStep(std::string_view text, int nodes) {
  const auto bad = [text](const char* why) {
    return Error{ErrorCode::kInvalidArgument, "step '" + std::string(text) + "': " + why};
  };
  std::string_view rest = text;
  const std::optional<Action> action = ParseAction(TakeWord(rest));
  const std::string_view argument = TakeWord(rest);
  if (!action || !TakeWord(rest).empty()) {
    return bad("expected kill TARGET, pause TARGET, restart [NODE] or wait SECONDS");
  }
  if (*action == Action::kWait) {
    const auto duration = ParseDuration(argument, DurationSyntax::kSeconds, kWaitMax);
    return duration ? Result<DemoStep>({.action = Action::kWait, .duration = *duration})
                    : bad("expected a duration of 0 to 3600 seconds");
  }
  const std::optional<int> node = ParseTarget(*action, argument, nodes);
  return node ? Result<DemoStep>({.action = *action, .node = *node})
              : bad("expected a node ID; kill and pause also accept leader or follower");
}

}  // namespace

Result<std::vector<DemoStep>> ParseDemoScript(std::string_view script, int nodes) {
  std::vector<DemoStep> steps;
  while (!script.empty()) {
    std::string_view text = script.substr(0, std::min(script.find(';'), script.size()));
    script.remove_prefix(std::min(text.size() + 1, script.size()));
    text.remove_prefix(std::min(text.find_first_not_of(" \t\n"), text.size()));
    if (text.empty()) {
      continue;
    }
    FIRN_TRY_ASSIGN(const DemoStep step, ParseStep(text, nodes));
    steps.push_back(step);
  }
  return steps;
}

}  // namespace firn::cli
