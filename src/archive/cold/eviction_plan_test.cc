// SPDX-License-Identifier: Apache-2.0
//
// The golden cases of PlanEvictions.
#include "archive/cold/eviction_plan.h"

#include <gtest/gtest.h>

#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "golden/golden.h"

namespace firn::eviction_plan_test {

// Each word after the name sets a fact.
EvictionFacts::Table ParseTable(std::istringstream& line) {
  std::map<std::string, std::uint64_t> facts;
  for (std::string word; line >> word;) {
    const std::size_t equals = word.find('=');
    facts[word.substr(0, equals)] =
        equals == std::string::npos ? 1 : std::stoull(word.substr(equals + 1));
  }
  const auto take = [&facts](const std::string& name) {
    const auto found = facts.extract(name);
    return found ? found.mapped() : 0;
  };
  EvictionFacts::Table table{.bytes = take("bytes"),
                             .tail_bytes = take("tail"),
                             .depth = static_cast<int>(take("depth")),
                             .last_read = take("last-read"),
                             .reads = {.once_bytes = take("once"),
                                       .twice_bytes = take("twice"),
                                       .thrice_bytes = take("thrice")},
                             .is_new = take("new") > 0,
                             .is_cold = take("cold") > 0};
  table.is_evictable = take("unarchived") == 0 && !table.is_cold;
  EXPECT_TRUE(facts.empty()) << line.str();
  return table;
}

std::string RunPlan(const golden::Command& command) {
  EvictionFacts facts{.limit = std::stoull(command.Get("limit")),
                      .local_bytes = std::stoull(command.Get("local")),
                      .cache_bytes = std::stoull(command.Get("cache", "0")),
                      .is_store_failing = command.Get("store") == "failing"};
  std::vector<std::string> names;
  for (const std::string& text : command.input) {
    std::istringstream line(text);
    line >> names.emplace_back();
    facts.tables.push_back(ParseTable(line));
  }
  std::string out;
  for (const Eviction& eviction : PlanEvictions(facts)) {
    out += names.at(eviction.table) +
           (eviction.reason == Eviction::Reason::kLimit ? " for the limit\n" : " for the cache\n");
  }
  return out.empty() ? "nothing\n" : out;
}

TEST(EvictionPlan, MatchesItsGoldenCases) {
  golden::RunFile("src/archive/cold/testdata/eviction.golden", RunPlan);
}

}  // namespace firn::eviction_plan_test
