// SPDX-License-Identifier: Apache-2.0
//
// Tests compaction filters, events, the event log, mutable options and the background rate limit.
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <sstream>
#include <string>
#include <vector>

#include "engine/cost_meter.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"

namespace firn::callbacks_test {
namespace {

std::string ReadFile(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

TEST(Filter, DecidesWhatCompactionsKeep) {
  const TemporaryDirectory directory;
  std::vector<std::string> keyspaces;
  Options options;
  options.callbacks.filter = [&keyspaces](std::string_view keyspace, std::string_view key,
                                          std::string_view value) {
    keyspaces.emplace_back(keyspace);
    if (value == "old") {
      return FilterVerdict{.action = FilterVerdict::Action::kDelete};
    }
    return key == "count" ? FilterVerdict{.action = FilterVerdict::Action::kReplace, .value = "0"}
                          : FilterVerdict{};
  };
  Database database = Database::Open(directory.path(), options).value();
  Database users = database.Keyspace("users").value();
  for (Database* each : {&database, &users}) {
    each->Put("a", "old").value();
    each->Put("b", "new").value();
    each->Put("count", "7").value();
  }
  const Snapshot snapshot = database.TakeSnapshot();
  database.Put("late", "old").value();  // Newer than the snapshot, so not filtered.
  database.CompactRange().value();
  EXPECT_EQ(users.Get("a").value(), std::nullopt);
  EXPECT_EQ(database.Get("a").value(), std::nullopt);
  EXPECT_EQ(database.Get("b").value(), "new");
  EXPECT_EQ(users.Get("count").value(), "0");
  EXPECT_EQ(database.Get("late").value(), "old");
  EXPECT_EQ(database.Keyspaces().value(), (std::vector<std::string>{"users"}));
  EXPECT_NE(std::ranges::find(keyspaces, "users"), keyspaces.end());
}

// Without a filter, compactions stream large values instead of loading them.
TEST(Filter, SeesLargeValuesToo) {
  const TemporaryDirectory directory;
  Options options;
  options.callbacks.filter = [](std::string_view, std::string_view, std::string_view value) {
    return value.starts_with("old") ? FilterVerdict{.action = FilterVerdict::Action::kDelete}
           : value.starts_with("long")
               ? FilterVerdict{.action = FilterVerdict::Action::kReplace, .value = "short"}
               : FilterVerdict{};
  };
  Database database = Database::Open(directory.path(), options).value();
  const std::string large(std::size_t{2} << 20, '.');
  for (const std::string kind : {"old", "long", "new"}) {
    database.Put(kind, kind + large).value();
  }
  database.CompactRange().value();
  EXPECT_EQ(database.Get("old").value(), std::nullopt);
  EXPECT_EQ(database.Get("long").value(), "short");
  EXPECT_EQ(database.Get("new").value(), "new" + large);
}

TEST(Events, ReachTheCallbackAndTheEventLog) {
  const TemporaryDirectory directory;
  std::atomic<int> flushes{0};
  Options options;
  options.callbacks.event = [&flushes](const Event& event) {
    flushes += event.kind == Event::Kind::kFlushed && event.bytes > 0 ? 1 : 0;
  };
  Database database = Database::Open(directory.path(), options).value();
  database.Put("k", "v").value();
  database.Flush().value();
  database.CompactRange().value();
  database.Close().value();
  EXPECT_GE(flushes.load(), 1);
  const std::string log = ReadFile(directory.path() + "/EVENTS.log");
  for (const char* kind : {"opened: ", "flushed: ", "merged: ", "closed: "}) {
    EXPECT_NE(log.find(kind), std::string::npos) << log;
  }
  database = Database::Open(directory.path()).value();
  EXPECT_GT(ReadFile(directory.path() + "/EVENTS.log").size(), log.size());  // Appended to.
}

TEST(Events, LogRotatesAtOneMebibyte) {
  const TemporaryDirectory directory;
  std::filesystem::create_directories(directory.path());
  const std::string path = directory.path() + "/EVENTS.log";
  Database::Open(directory.path()).value().Close().value();
  std::ofstream(path) << std::string((1 << 20) - 10, 'x') << "\n";
  Database::Open(directory.path()).value().Close().value();
  EXPECT_LT(std::filesystem::file_size(path), 1'000u);
  EXPECT_GT(std::filesystem::file_size(directory.path() + "/EVENTS.old.log"), 800'000u);
}

TEST(Events, ReportAFullDiskAndRecovery) {
  std::vector<Event::Kind> kinds;  // Must outlive the engine, which reports its own close.
  TestEngine engine;
  Options options = SmallOptions();
  options.callbacks.event = [&kinds](const Event& event) { kinds.push_back(event.kind); };
  engine.Open(options).value();
  Random random(1);
  engine.Put("k", IncompressibleBytes(random, 100'000)).value();
  engine.engine().Flush().value();
  engine.memory().SetFreeBytes(10);
  engine.scheduler().Advance(std::chrono::seconds(1));
  EXPECT_NE(std::ranges::find(kinds, Event::Kind::kNoSpace), kinds.end());
  engine.memory().SetFreeBytes(std::uint64_t{1} << 30);
  engine.scheduler().Advance(std::chrono::seconds(1));
  EXPECT_NE(std::ranges::find(kinds, Event::Kind::kSpaceAgain), kinds.end());
}

TEST(MutableOptions, TakeEffectWhileTheDatabaseIsOpen) {
  TestEngine engine;
  engine.Open(SmallOptions()).value();
  engine.engine()
      .SetOptions(
          {.memory_budget_bytes = 8 << 20, .memtable_bytes = 1 << 20, .auto_compaction = false})
      .value();
  for (int i = 0; i < 5'000; ++i) {
    engine.Put(ScriptRunner::Key(static_cast<std::uint64_t>(i)), std::string(100, 'v')).value();
  }
  engine.scheduler().RunUntilIdle();
  EXPECT_EQ(engine.engine().GetStatistics().flushes, 0u);
  for (int i = 0; i < 20; ++i) {
    engine.Put("more" + std::to_string(i), "v").value();
    engine.engine().Flush().value();
  }
  engine.scheduler().RunUntilIdle();
  EXPECT_EQ(engine.engine().Levels().front().tables.size(), 20u);
  engine.engine().SetOptions({.auto_compaction = true}).value();
  engine.scheduler().RunUntilIdle();
  EXPECT_LT(engine.engine().Levels().front().tables.size(), 5u);
  EXPECT_EQ(engine.engine().SetOptions({.memory_budget_bytes = 1}).error().code,
            ErrorCode::kInvalidArgument);
}

TEST(BackgroundRate, ThrottlesCompactions) {
  TestEngine engine;
  Options options = SmallOptions();
  options.auto_compaction = false;
  options.background_bytes_per_second = 100'000;
  options.compression = Compression::kNone;
  engine.Open(options).value();
  for (int i = 0; i < 5'000; ++i) {
    engine.Put(ScriptRunner::Key(static_cast<std::uint64_t>(i)), std::string(200, 'v')).value();
  }
  engine.engine().Flush().value();
  const auto start = engine.scheduler().clock().Now();
  engine.engine().CompactRange({}).value();
  const auto took = engine.scheduler().clock().Now() - start;
  EXPECT_GT(took, std::chrono::seconds(8));  // A megabyte.
  EXPECT_LT(took, std::chrono::seconds(20));
}

}  // namespace
}  // namespace firn::callbacks_test
