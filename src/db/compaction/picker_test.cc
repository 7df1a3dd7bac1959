// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/picker.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <sstream>

#include "base/printable.h"
#include "db/compaction/backlog.h"
#include "db/compaction/layout_policy.h"
#include "golden/golden.h"

namespace firn::picker_test {
namespace {

// "L0: 3 4 + L1: 1 -> L1, cut at 7 8", "move L0: 5 -> L1",
// "L0: 3 4 -> L1, around damage in [d .. f]"
std::string Describe(const CompactionPlan& plan) {
  std::string text = plan.kind == PlanKind::kTrivialMove  ? "move "
                     : plan.kind == PlanKind::kDeleteOnly ? "drop "
                                                          : "";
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
  for (const auto& table : plan.left_out) {
    text += table == plan.left_out.front() ? ", without" : "";
    text += " " + std::to_string(table->meta().name.number.value);
  }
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

// "reclaim, gain 900, cost 100: L1: 7 -> L1"
std::string Describe(const Decision& decision) {
  constexpr std::array kReasons = {"damaged",      "obsolete",   "isolated", "small runs",
                                   "level 0 full", "range debt", "reclaim",  "level full",
                                   "unfinished",   "unsettled"};
  return std::string(kReasons.at(static_cast<std::size_t>(decision.reason))) + ", gain " +
         std::to_string(std::lround(decision.gain)) + ", cost " +
         std::to_string(std::lround(decision.cost)) + ": " +
         (decision.plan.kind == PlanKind::kBlobRewrite
              ? "blob file " + std::to_string(decision.plan.blob_file.value)
              : Describe(decision.plan));
}

KeyRange ParseRange(const std::string& word) {
  const auto dots = word.find("..");
  return {.smallest = word.substr(0, dots), .largest = word.substr(dots + 2)};
}

// Builds a tree from text and queries it:
//   limits tables=N bytes=N [level1=N] [ratio=N] [small=N] [fixed=1] [local=N]
//   layout    lines "L1: 4:[a..c]=100 …" (number, bounds, bytes). "=100/20/5" means 20 entries with
//             5 tombstones; the default is one entry. "@9=500" references 500 bytes of blob file 9,
//             and '!' marks damage. Higher numbers hold newer writes. "blobs: 9=2000 …"
//             In both, "~900" gives the uncompressed size, and '*' marks a settled file.
//             "^b" narrows a table to the keys from b on.
//   account N [garbage= expired= deleted= overwritten= tombstones= depth= ranges= untouched=N
//             history= history-below= obsolete=1 aged=1]
//   pick [effort=least|load|rest] [running=1-2:a..f] [budget=spent] [range-debt=1]
//        [settles-below=N] [room=N] [rewriting=BLOB] [combined=N] [scans=paid];
//        files settle from 500 bytes on
//   judge-level0 [worth=1] [at-rest=1]
//   oldest-of-level0 BYTES, plan-level N, plan-range [from..to], debt, targets, pressure
//   [merges=off]
class Shape {
 public:
  std::string Run(const golden::Command& command) {
    if (command.name == "limits") {
      limits_ = {.level0_tables_max = static_cast<unsigned>(std::stoul(command.Get("tables"))),
                 .level0_bytes_max = std::stoull(command.Get("bytes")),
                 .level1_bytes_max = std::stoull(command.Get("level1", "10000")),
                 .ratio = static_cast<unsigned>(std::stoul(command.Get("ratio", "10"))),
                 .is_fixed = command.Get("fixed") == "1",
                 .small_table_bytes = std::stoull(command.Get("small", "0")),
                 .local_bytes_max = std::stoull(command.Get("local", "0"))};
      return "ok";
    }
    if (command.name == "layout") {
      return Layout(command);
    }
    if (command.name == "debt") {
      return std::to_string(CompactionDebt(*version_, limits_));
    }
    if (command.name == "account") {
      return SetAccount(command);
    }
    if (command.name == "pick") {
      return Pick(command);
    }
    if (command.name == "judge-level0") {
      return JudgeLevel0(command);
    }
    if (command.name == "targets") {
      std::string text = "L1 to L4:";
      for (int level = 1; level <= 4; ++level) {
        text += " " + std::to_string(TargetBytes(*version_, level, limits_));
      }
      return text;
    }
    if (command.name == "backlog") {
      const Backlog backlog = BacklogOf(SizesOf(*version_), limits_);
      return std::to_string(std::llround(backlog.bytes)) +
             (backlog.cause == DelayCause::kLevel0 ? " for level 0" : " for debt");
    }
    const auto plan = Plan(command);
    return plan ? Describe(*plan) : "nothing";
  }

 private:
  std::string SetAccount(const golden::Command& command) {
    const auto number = [&command](const char* name) { return std::stod(command.Get(name, "0")); };
    accounts_[{std::stoull(command.words.at(0))}] = {
        .garbage = number("garbage") + number("expired"),
        .expired = number("expired"),
        .tombstone_bytes = number("tombstones"),
        .range_tombstones = static_cast<std::size_t>(number("ranges")),
        .is_obsolete = number("obsolete") > 0,
        .is_aged = number("aged") > 0,
        .deleted = number("deleted"),
        .overwritten = number("overwritten"),
        .depth = static_cast<int>(number("depth")),
        .untouched = {{static_cast<std::uint64_t>(number("untouched"))}},
        .history = number("history"),
        .history_below = number("history-below")};
    return "ok";
  }

  std::string Pick(const golden::Command& command) const {
    const std::string effort = command.Get("effort", "load");
    const LevelLimits limits = limits_.For(*version_);
    PickerInputs inputs{.version = *version_,
                        .limits = limits,
                        .accounts = accounts_,
                        .rules = {.load = effort == "rest" ? 0.0 : 1.0,
                                  .is_minimal = effort == "least",
                                  .may_reclaim = command.Get("budget") != "spent",
                                  .have_scans_paid = command.Get("scans") == "paid"},
                        .has_range_debt = command.Get("range-debt") == "1"};
    if (const std::string running = command.Get("running"); !running.empty()) {
      inputs.running.push_back({running[0] - '0', running[2] - '0', ParseRange(running.substr(4))});
    }
    if (const std::string blob = command.Get("rewriting"); !blob.empty()) {
      inputs.blob_files_in_rewrite.push_back({std::stoull(blob)});
    }
    if (const std::string room = command.Get("room"); !room.empty()) {
      inputs.room_bytes = std::stoull(room);
    }
    inputs.rules.settles_below = {std::stoull(command.Get("settles-below", "0"))};
    if (const std::string bytes = command.Get("combined"); !bytes.empty()) {
      inputs.rules.combined_bytes_max = std::stoull(bytes);
    }
    inputs.dense_bytes_min = 500;
    const std::optional<Decision> decision = PickCompaction(inputs);
    return decision ? Describe(*decision) : "nothing";
  }

  std::string JudgeLevel0(const golden::Command& command) const {
    constexpr std::array kReasons = {
        "has room", "too light to move", "many small tables",       "queued behind a job",
        "full",     "unfinished",        "outweighs deeper levels", "at rest"};
    const LevelLimits limits = limits_.For(*version_);
    const Level0Verdict verdict =
        firn::JudgeLevel0({.version = *version_,
                           .limits = limits,
                           .accounts = accounts_,
                           .is_at_rest = command.Get("at-rest") == "1"},
                          {.weight = static_cast<double>(version_->bytes(0)),
                           .target_weight = static_cast<double>(version_->bytes(1)),
                           .is_worth_moving = command.Get("worth") == "1"});
    return kReasons.at(static_cast<std::size_t>(verdict.reason)) +
           (verdict.moves_down()          ? ": moves down"
            : verdict.combined_tables > 0 ? ": combines " + std::to_string(verdict.combined_tables)
                                          : std::string());
  }

  std::optional<CompactionPlan> Plan(const golden::Command& command) {
    if (command.name == "oldest-of-level0") {
      return OldestOf(*PlanLevel(*version_, 0), *version_, std::stoull(command.words.at(0)));
    }
    if (command.name == "plan-level") {
      return PlanLevel(*version_, std::stoi(command.words.at(0)));
    }
    std::optional<KeyRange> range;
    if (!command.words.empty()) {
      range = ParseRange(command.words[0]);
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
      const bool are_blobs = word == "blobs:";
      const int level = are_blobs ? 0 : word.at(1) - '0';
      while (words >> word) {
        edit.added.push_back(
            {.level = level, .table = are_blobs ? BlobFileOf(word) : TableOf(word)});
        SetDensity(word, edit.added.back().table.properties);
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
    accounts_.clear();
    for (int level = 0; level < kLevelCount; ++level) {
      for (const auto& table : version_->tables(level)) {
        if (std::ranges::find(damaged, table->meta().name.number.value) != damaged.end()) {
          table->MarkDamaged();
        }
      }
    }
    return "ok";
  }

  static void SetDensity(const std::string& word, TableProperties& properties) {
    if (const auto at = word.find('~'); at != std::string::npos) {
      properties.value_bytes = std::stoull(word.substr(at + 1));
    }
    properties.dense.is_settled = word.contains('*');
  }

  static TableMeta BlobFileOf(const std::string& word) {
    const std::uint64_t number = std::stoull(word);
    TableMeta meta{.name = {.birth_level = 0, .number = {number}, .blob = {number}},
                   .properties = {}};
    meta.properties.entry_count = 1;
    meta.properties.file_bytes = meta.properties.value_bytes =
        std::stoull(word.substr(word.find('=') + 1));
    return meta;
  }

  static TableMeta TableOf(const std::string& word) {
    unsigned number = 0;
    char smallest[32];
    char largest[32];
    unsigned bytes = 0;
    unsigned entries = 1;
    unsigned tombstones = 0;
    EXPECT_GE(std::sscanf(word.c_str(), "%u:[%31[^.]..%31[^]]]=%u/%u/%u", &number, smallest,
                          largest, &bytes, &entries, &tombstones),
              4)
        << word;
    TableMeta meta{.name = {.birth_level = 0, .number = {number}}, .properties = {}};
    meta.properties.entry_count = entries;
    meta.properties.tombstone_count = tombstones;
    meta.properties.file_bytes = bytes;
    if (const auto at = word.find('@'); at != std::string::npos) {
      meta.properties.blob_uses = {{.file = {std::stoull(word.substr(at + 1))},
                                    .bytes = std::stoull(word.substr(word.find('=', at) + 1))}};
    }
    meta.properties.largest_sequence = {number};
    meta.properties.smallest_key = smallest;
    meta.properties.largest_key = largest;
    if (const auto at = word.find('^'); at != std::string::npos) {
      meta.consumed_below = word.substr(at + 1, 1);
    }
    return meta;
  }

  LevelLimits limits_;
  Accounts accounts_;
  std::shared_ptr<const Version> version_ = std::make_shared<Version>();
};

TEST(Picker, MatchesGoldenFile) {
  Shape shape;
  golden::RunFile("src/db/compaction/testdata/picker.golden",
                  [&shape](const golden::Command& command) { return shape.Run(command); });
}

TEST(Picker, NamesTheReasonOfEachVerdictOnLevel0) {
  Shape shape;
  golden::RunFile("src/db/compaction/testdata/level0.golden",
                  [&shape](const golden::Command& command) { return shape.Run(command); });
}

TEST(Picker, FinishesInterruptedJobs) {
  Shape shape;
  golden::RunFile("src/db/compaction/testdata/unfinished.golden",
                  [&shape](const golden::Command& command) { return shape.Run(command); });
}

TEST(Picker, SettlesFilesWhenNothingElseIsDue) {
  Shape shape;
  golden::RunFile("src/db/compaction/testdata/settling.golden",
                  [&shape](const golden::Command& command) { return shape.Run(command); });
}

}  // namespace
}  // namespace firn::picker_test
