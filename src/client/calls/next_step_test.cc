// SPDX-License-Identifier: Apache-2.0
#include "client/calls/next_step.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "golden/golden.h"

namespace firn::client::next_step_test {
namespace {

using std::chrono::milliseconds;
using Names = std::vector<std::string>;

// These are in the order of their enumerations.
const Names kRemedies{"give-up",       "redirect",    "same-node", "next-node",
                      "renew-session", "renew-token", "keep-place"};
const Names kActions{"fail", "resend", "prepare", "back off", "await a leader", "keep its place"};
const Names kReasons{"permanent failure", "cancelled",          "unsafe to repeat",
                     "cluster absent",    "pinned to follower", "redirected",
                     "redirect loop",     "cluster replaced",   "stream refused",
                     "node cannot serve", "session expired",    "session expired in doubt",
                     "token expired",     "behind hold",        "overloaded"};
const Names kVerdicts{"wait", "client closed", "past deadline", "past retry timeout"};
const Names kTimeReasons{"usual",    "forwarding turn",        "slow method",       "slow answer",
                         "deadline", "leaves time for others", "awaits hold report"};

// One line of a case: flags, and numbers as name=value.
class Facts {
 public:
  explicit Facts(const std::string& line) {
    std::istringstream words(line);
    for (std::string word; words >> word;) {
      const std::size_t equals = word.find('=');
      values_[word.substr(0, equals)] =
          equals == std::string::npos ? 1 : std::stoi(word.substr(equals + 1));
    }
  }
  ~Facts() { EXPECT_TRUE(values_.empty()) << "unknown fact " << values_.begin()->first; }

  int Number(const std::string& name, int fallback = 0) {
    const auto found = values_.extract(name);
    return found ? found.mapped() : fallback;
  }
  bool Has(const std::string& name) { return Number(name) != 0; }
  milliseconds Time(const std::string& name, int fallback = 0) {
    return milliseconds(Number(name, fallback));
  }

 private:
  std::map<std::string, int> values_;
};

std::string TextOf(milliseconds time) { return std::to_string(time.count()) + "ms"; }

class NextStepTest : public testing::Test {
 protected:
  template <typename Enum>
  std::string NameOf(const Names& names, Enum value) {
    return *seen_.insert(names.at(static_cast<std::size_t>(value))).first;
  }

  std::string Step(Facts& facts) {
    const auto remedy =
        std::ranges::find_if(kRemedies, [&](const std::string& each) { return facts.Has(each); });
    const NextStep step =
        DecideNextStep({.diagnosis = {.remedy = static_cast<Remedy>(remedy - kRemedies.begin()),
                                      .kind = FailureKind::kInvalid},
                        .retry_after_ms = static_cast<std::uint64_t>(facts.Number("retry-after")),
                        .names_itself = facts.Has("names-itself"),
                        .was_refused = facts.Has("refused"),
                        .maybe_applied = facts.Has("maybe-applied"),
                        .is_repeatable = !facts.Has("unrepeatable"),
                        .has_request_id = facts.Has("id"),
                        .is_pinned = facts.Has("pinned"),
                        .is_cancelled = facts.Has("cancelled"),
                        .resends = facts.Number("resends"),
                        .renewals = facts.Number("renewals"),
                        .is_cluster_absent = facts.Has("absent"),
                        .is_cluster_replaced = facts.Has("replaced")});
    std::string text = NameOf(kActions, step.action);
    if (step.action == StepAction::kFail) {
      text += " as " + std::string(Name(step.kind));
    } else if (step.wait_min.count() > 0) {
      text += " for at least " + TextOf(step.wait_min);
    }
    return text + " (" + NameOf(kReasons, step.reason) + ")";
  }

  std::string Timeout(Facts& facts) {
    const AttemptTime time =
        DecideAttemptTime({.number = facts.Number("number", 1),
                           .timeouts = facts.Number("timeouts"),
                           .was_answer_cut_off = facts.Has("cut-off"),
                           .request_bytes = static_cast<std::size_t>(facts.Number("bytes")),
                           .remaining = facts.Time("remaining", 10'000),
                           .usual = milliseconds(2'000),
                           .least = facts.Time("least"),
                           .is_slow_method = facts.Has("slow-method"),
                           .is_repeatable = !facts.Has("unrepeatable"),
                           .waits_for_holds = facts.Has("holds"),
                           .has_untried_node = facts.Has("untried")});
    return TextOf(time.timeout) + " (" + NameOf(kTimeReasons, time.reason) + ")";
  }

  std::string Decide(const std::string& command, Facts facts) {
    if (command == "step") {
      return Step(facts);
    }
    if (command == "timeout") {
      return Timeout(facts);
    }
    if (command == "backoff") {
      return TextOf(BackoffLimit({.limits = {milliseconds(20), milliseconds(500)},
                                  .waits = facts.Number("waits"),
                                  .call_age = facts.Time("age"),
                                  .awaits_leader = facts.Has("awaits-leader")}));
    }
    if (command == "held") {
      return TextOf(HeldInterval(static_cast<std::size_t>(facts.Number("bytes"))));
    }
    return NameOf(kVerdicts, JudgeWait({.wait = facts.Time("wait"),
                                        .remaining = facts.Time("remaining", 10'000),
                                        .call_age = facts.Time("age"),
                                        .retry_timeout = facts.Time("retry-timeout"),
                                        .is_closing = facts.Has("closing")}));
  }

  std::set<std::string> seen_;
};

TEST_F(NextStepTest, DecidesAsTheGoldenCasesSayAndHasACaseForEachReason) {
  golden::RunFile("src/client/calls/testdata/next_step.golden", [&](const golden::Command& each) {
    std::string output;
    for (const std::string& line : each.input) {
      output += line + ": " + Decide(each.name, Facts(line)) + "\n";
    }
    return output;
  });
  for (const Names& names : {kActions, kReasons, kVerdicts, kTimeReasons}) {
    for (const std::string& name : names) {
      EXPECT_TRUE(seen_.contains(name)) << name;
    }
  }
}

}  // namespace
}  // namespace firn::client::next_step_test
