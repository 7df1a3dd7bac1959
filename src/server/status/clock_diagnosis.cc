// SPDX-License-Identifier: Apache-2.0
#include "server/status/clock_diagnosis.h"

#include <string>

namespace firn::server {

std::vector<HealthProblem> DiagnoseClocks(const ClockStatus& clock,
                                          std::chrono::milliseconds tolerance) {
  const auto text = [](std::chrono::milliseconds error) {
    return std::to_string(std::chrono::round<std::chrono::seconds>(error).count()) + " s";
  };
  std::vector<HealthProblem> problems;
  if (const auto error = std::chrono::abs(clock.own_error); error > tolerance) {
    problems.push_back({ProblemKind::kClockWrong,
                        "the node's clock is " + text(error) +
                            (clock.own_error == error ? " ahead of" : " behind") + " the majority",
                        "check its time synchronization; keys still expire on time",
                        "this node's clock"});
  }
  if (clock.uncertainty > tolerance) {
    problems.push_back(
        {ProblemKind::kClocksDisagree,
         "no majority of the clocks agrees, so expiry times may be " + text(clock.uncertainty) +
             " off",
         "check the time synchronization of all voters, and start those that are down",
         "the voters' clocks"});
  }
  return problems;
}

bool IsAboutClocks(ProblemKind kind) {
  using enum ProblemKind;
  return kind == kClockWrong || kind == kClocksDisagree;
}

}  // namespace firn::server
