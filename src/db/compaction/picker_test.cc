// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/picker.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <sstream>

#include "base/printable.h"
#include "db/compaction/write_controller.h"
#include "golden/golden.h"

namespace firn::picker_test {
namespace {

// "L0: 3 4 + L1: 1 -> L1, cut at 7 8", "move L0: 5 -> L1",
// "L0: 3 4 -> L1, around damage in [d .. f]"
std::string Describe(const CompactionPlan& plan) {
  std::string text = plan.trivial_move ? "move " : "";
  for (const CompactionInput& input : plan.inputs) {
    if (&input != &plan.inputs.front()) {
      text += " + ";
    }
    text += "L" + std::to_string(input.level) + ":";
    for (const auto& table : input.tables) {
      text += " " + std::to_string(table->meta().name.number.value);
    }
  }
  text += " -> L" + std::to_string(plan.target_level);
  for (const auto& table : plan.grandparents) {
    text += table == plan.grandparents.front() ? ", cut at" : "";
    text += " " + std::to_string(table->meta().name.number.value);
  }
  for (const HeldRange& hold : plan.holds) {
    text += ", around damage in [" + Printable(hold.range.smallest) + " .. " +
            Printable(hold.range.largest) + "]";
  }
  return text;
}

// Builds a tree from text and queries it:
//   layout            lines "L1: 4:[a..c]=100 …" (number, bounds, bytes). "=100/20/5" means 20
//                     entries with 5 tombstones; the default is one entry. '!' marks damage.
//                     Higher numbers hold newer writes. Filters have 10 bits per entry, or per
//                     key if a fourth number gives the key count.
//   pick-level0, pick-deep, pick-idle, pick-idle-deep, pick-level0-deletions, pick-deep-deletions
//   [busy=4,…], pick-idle-versions oldest-reader=N, oldest-of-level0 BYTES, plan-level N,
//   plan-range [from..to], debt, pressure [merges=off], flush-worthwhile TOMBSTONES
class Shape {
 public:
  std::string Run(const golden::Command& command) {
    if (command.name == "limits") {
      limits_ = {.level0_tables_max = static_cast<unsigned>(std::stoul(command.Get("tables"))),
                 .level0_bytes_max = std::stoull(command.Get("bytes")),
                 .level1_bytes_max = std::stoull(command.Get("level1", "10000")),
                 .ratio = static_cast<unsigned>(std::stoul(command.Get("ratio", "10")))};
      return "ok";
    }
    if (command.name == "layout") {
      return Layout(command);
    }
    if (command.name == "debt") {
      return std::to_string(CompactionDebt(*version_, limits_));
    }
    if (command.name == "flush-worthwhile") {
      return IsFlushWorthwhile(*version_, std::stoull(command.words.at(0))) ? "yes" : "no";
    }
    if (command.name == "pressure") {
      const WritePressure pressure =
          PressureOf(*version_, limits_, command.Get("merges", "on") == "on");
      return std::string("pace ") + Percent(pressure.pace) +
             (pressure.pace_cause == DelayCause::kLevel0 ? " for level 0" : " for debt") +
             Limit(", level 0 ", pressure.level0) + Limit(", debt ", pressure.debt);
    }
    const auto plan = Plan(command);
    return plan ? Describe(*plan) : "nothing";
  }

 private:
  static std::string Percent(double part) { return std::to_string(std::lround(part * 100)) + " %"; }
  static std::string Limit(const std::string& name, const WritePressure::Part& part) {
    return part.value > 0 ? name + Percent(part.value) + " of " + Percent(part.share) : "";
  }

  std::optional<CompactionPlan> Plan(const golden::Command& command) {
    BusyTables busy;
    std::istringstream list(command.Get("busy"));
    for (std::string number; std::getline(list, number, ',');) {
      busy.insert({std::stoull(number)});
    }
    if (command.name == "pick-level0") {
      return PickLevel0(*version_, limits_, busy);
    }
    if (command.name == "pick-deep") {
      return PickDeep(*version_, limits_, busy);
    }
    if (command.name == "pick-idle") {
      return PickIdleLevel0(*version_, limits_, busy);
    }
    if (command.name == "pick-idle-deep") {
      return PickDeepDeletions(*version_, /*under_write_load=*/false, busy);
    }
    if (command.name == "pick-level0-deletions") {
      return PickLevel0Deletions(*version_, busy);
    }
    if (command.name == "pick-deep-deletions") {
      return PickDeepDeletions(*version_, /*under_write_load=*/true, busy);
    }
    if (command.name == "pick-idle-versions") {
      return PickIdleVersions(*version_,
                              {.oldest_reader = {std::stoull(command.Get("oldest-reader"))}}, busy);
    }
    if (command.name == "oldest-of-level0") {
      return OldestOf(*PlanLevel(*version_, 0), *version_, std::stoull(command.words.at(0)));
    }
    if (command.name == "plan-level") {
      return PlanLevel(*version_, std::stoi(command.words.at(0)));
    }
    std::optional<KeyRange> range;
    if (!command.words.empty()) {
      const std::string& word = command.words[0];
      const auto dots = word.find("..");
      range = KeyRange{.smallest = word.substr(0, dots), .largest = word.substr(dots + 2)};
    }
    return PlanRange(*version_, range);
  }

  std::string Layout(const golden::Command& command) {
    VersionEdit edit;
    std::vector<std::uint64_t> damaged;
    for (const std::string& line : command.input) {
      std::istringstream words(line);
      std::string word;
      words >> word;
      const int level = word.at(1) - '0';
      while (words >> word) {
        edit.added.push_back({.level = level, .table = TableOf(word)});
        if (word.back() == '!') {
          damaged.push_back(edit.added.back().table.name.number.value);
        }
      }
    }
    auto version = Version().Apply(edit, nullptr);
    if (!version) {
      return version.error().Describe();
    }
    version_ = *version;
    for (int level = 0; level < kLevelCount; ++level) {
      for (const auto& table : version_->tables(level)) {
        if (std::ranges::find(damaged, table->meta().name.number.value) != damaged.end()) {
          table->MarkDamaged();
        }
      }
    }
    return "ok";
  }

  static TableMeta TableOf(const std::string& word) {
    unsigned number = 0;
    char smallest[32];
    char largest[32];
    unsigned bytes = 0;
    unsigned entries = 1;
    unsigned tombstones = 0;
    unsigned keys = 0;
    EXPECT_GE(std::sscanf(word.c_str(), "%u:[%31[^.]..%31[^]]]=%u/%u/%u/%u", &number, smallest,
                          largest, &bytes, &entries, &tombstones, &keys),
              4)
        << word;
    TableMeta meta{.name = {.birth_level = 0, .number = {number}}, .properties = {}};
    meta.properties.entry_count = entries;
    meta.properties.tombstone_count = tombstones;
    meta.properties.file_bytes = bytes;
    meta.properties.filter_bits = 10 * (keys == 0 ? entries : keys);
    meta.properties.largest_sequence = {number};
    meta.properties.smallest_key = smallest;
    meta.properties.largest_key = largest;
    return meta;
  }

  LevelLimits limits_;
  std::shared_ptr<const Version> version_ = std::make_shared<Version>();
};

TEST(Picker, MatchesGoldenFile) {
  Shape shape;
  golden::RunFile(FIRN_TEST_SOURCE_DIR "/testdata/picker.golden",
                  [&shape](const golden::Command& command) { return shape.Run(command); });
}

}  // namespace
}  // namespace firn::picker_test
