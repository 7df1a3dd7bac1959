// SPDX-License-Identifier: Apache-2.0
#include "replica/fitness.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <sstream>
#include <string>

#include "golden/golden.h"

namespace firn::fitness_test {
namespace {

// `names` are those of the reasons after kNone.
template <typename Reason>
std::string Line(const std::string& verb, Reason reason, std::initializer_list<const char*> names) {
  return reason == Reason::kNone ? ""
                                 : verb + ": " + names.begin()[static_cast<int>(reason) - 1] + "\n";
}

std::string Describe(const Fitness& fitness) {
  std::string text = Line("refuses", fitness.refusal, {"broken store", "stale"});
  text += Line("is stale", fitness.stale_reason, {"full disk", "awaits a store", "stuck"});
  text += fitness.is_apply_stuck ? "cannot apply\n" : "";
  if (fitness.write_obstacle != WriteObstacle::kNone) {
    text += "reports: " + std::string(firn::Describe(fitness.write_obstacle)) + "\n";
  }
  text += fitness.is_stuck_leader ? "tells the others that it is stuck\n" : "";
  text += Line("campaigns last", fitness.campaign_delay,
               {"damage", "full disk", "cut off", "apply stall"});
  text += Line("has a stalled disk", fitness.disk_stall, {"hung", "full"});
  text += Line("hands over to " + std::to_string(fitness.successor.value), fitness.hand_over,
               {"removed", "lacks space", "damage", "behind"});
  text += Line("steps down", fitness.step_down, {"stalled disk", "outranked", "no snapshot"});
  text += fitness.leaves_election_to_others ? "leaves the election to the others\n" : "";
  return text.empty() ? "carries on" : text;
}

// "ID MATCH FACT… [write=TICKS]"
LeaderFacts::Candidate ParseCandidate(const std::string& line) {
  const auto has = [&line](const char* word) { return line.contains(word); };
  LeaderFacts::Candidate candidate{.has_whole_log = has("whole-log"),
                                   .is_store_damaged = has("damaged"),
                                   .keeps_up = !has("slow"),
                                   .is_far_ahead = has("far-ahead")};
  std::istringstream(line) >> candidate.id.value >> candidate.match.value;
  if (has("write=")) {
    candidate.write_ticks = std::stoull(line.substr(line.find('=') + 1));
  }
  return candidate;
}

// "follower FACT…", "leader FACT…" or "pick FACT…", with a line for each candidate.
FitnessFacts ParseFacts(const golden::Command& command) {
  const auto has = [&command](const char* word) {
    return std::ranges::count(command.words, word) > 0;
  };
  const auto number = [&command](const char* name) -> std::uint64_t {
    return std::stoull(command.Get(name, "0"));
  };
  FitnessFacts facts{.service = {.election_ticks = 10,
                                 .is_leader = command.name != "follower",
                                 .knows_leader = !has("no-leader"),
                                 .has_other_voters = !has("only-voter"),
                                 .is_store_broken = has("broken-store"),
                                 .apply_stall_ticks = number("apply-stall")},
                     .is_store_damaged = has("damaged-store") || has("broken-store"),
                     .is_log_damaged = has("damaged-log"),
                     .is_fetching = has("fetching"),
                     .is_lagging = has("lagging"),
                     .is_disk_full = number("full") > 0,
                     .full_disk_ticks = number("full"),
                     .write_ticks = number("write"),
                     .is_cut_off = has("cut-off"),
                     .is_link_to_leader_broken = has("broken-link"),
                     .is_leader_stuck = has("stuck-leader"),
                     .has_given_way = has("gave-way"),
                     .commit_stall_ticks = number("commit-stall"),
                     .uncommitted_entry_bytes = number("entry-kib") << 10,
                     .append_stall_ticks = number("append-stall")};
  if (facts.service.is_leader) {
    LeaderFacts leader{.is_removed = has("removed"),
                       .lacks_space = has("lacks-space"),
                       .is_behind = has("behind"),
                       .lag_ticks = number("lag"),
                       .has_tried_recently = has("tried"),
                       .predecessor = {number("predecessor")},
                       .is_outranked = has("outranked"),
                       .snapshotless_ticks = number("snapshotless")};
    for (const std::string& line : command.input) {
      leader.candidates.push_back(ParseCandidate(line));
    }
    facts.leader = leader;
  }
  return facts;
}

TEST(Fitness, MatchesGoldenFile) {
  golden::RunFile("src/replica/testdata/fitness.golden", [](const golden::Command& command) {
    const FitnessFacts facts = ParseFacts(command);
    return command.name == "pick" ? std::to_string(PickSuccessor(facts).value)
                                  : fitness_test::Describe(JudgeFitness(facts));
  });
}

}  // namespace
}  // namespace firn::fitness_test
