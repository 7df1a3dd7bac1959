// SPDX-License-Identifier: Apache-2.0
//
// Engine::damage names the files that readers and the scrub find damaged, and nothing else.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "db/directory/directory.h"
#include "db/engine_core.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"
#include "env/testing/temporary_directory.h"

namespace firn::scrub_test {
namespace {

using namespace std::chrono_literals;

constexpr ScrubOptions kFast{.bytes_per_second = 1 << 30, .pause = 0ms};

class Scrub : public testing::Test {
 protected:
  Scrub() {
    options_.auto_compaction = false;
    options_.memtable_bytes = 256 << 10;
    options_.compression = Compression::kNone;
    options_.callbacks.event = [this](const Event& event) {
      if (event.kind == Event::Kind::kDamaged) {
        events_.push_back(event.text);
      }
    };
    test_.Open(options_).value();
  }

  Engine& engine() { return test_.engine(); }
  void Reopen() {
    test_.Close().value();
    test_.Open(options_).value();
  }
  // Returns the table's name.
  std::string AddTable(std::uint64_t keys = 50, std::size_t value_bytes = 100) {
    for (std::uint64_t i = 0; i < keys; ++i) {
      test_.Put(ScriptRunner::Key(i), std::string(value_bytes, 'v')).value();
    }
    return engine().Flush().value().table.name;
  }
  std::string Manifest() {
    return ManifestFileName(engine().core().state.tree.durable_position().manifest);
  }
  static std::string PathOf(const std::string& name) { return JoinPath(kTestDirectory, name); }
  std::string Content(const std::string& name) {
    return ReadWholeFile(test_.memory(), PathOf(name)).value();
  }
  void Flip(const std::string& name, std::uint64_t at) {
    const std::string byte(1, static_cast<char>(Content(name).at(at) ^ 4));
    test_.memory().OpenSlotted(PathOf(name)).value()->Write(at, byte).value();
  }
  void RunFor(std::chrono::milliseconds time) {
    test_.scheduler().RunUntilIdle();
    for (; time > 0ms; time -= 100ms) {
      test_.scheduler().Advance(100ms);
      test_.scheduler().RunUntilIdle();
    }
  }
  std::string Damage() { return engine().damage().value_or(Error{}).context; }
  bool Names(const std::string& file) { return Damage().find(file) != std::string::npos; }

  std::vector<std::string> events_;
  Options options_ = SmallOptions();
  TestEngine test_;
};

TEST_F(Scrub, IsOffUntilRequested) {
  Flip(AddTable(), 10);
  RunFor(10s);
  EXPECT_EQ(engine().GetScrubStatus().bytes_read, 0u);
  EXPECT_EQ(Damage(), "");
}

TEST_F(Scrub, FindsAFlippedBitInAnyByteOfATable) {
  const std::string table = AddTable(3, 400);
  for (std::size_t at = 0, size = Content(table).size(); at < size;
       at += at > 200 && at + 600 < size ? 37 : 7) {
    Flip(table, at);
    engine().SetScrub(kFast).value();
    RunFor(300ms);
    ASSERT_TRUE(Names(table)) << at;
    Flip(table, at);
    Reopen();
  }
}

TEST_F(Scrub, FindsDamagedTruncatedAndDeletedFilesOfEveryKind) {
  using Harm = std::function<void(const std::string& name)>;
  const Harm harms[] = {
      [&](const std::string& name) { Flip(name, 20); },
      [&](const std::string& name) { Flip(name, Content(name).size() - 1); },
      [&](const std::string& name) {
        test_.memory().SetContent(PathOf(name), Content(name).substr(0, Content(name).size() - 1));
      },
      [&](const std::string& name) { test_.memory().Delete(PathOf(name)).value(); },
      [&](const std::string& name) {
        test_.files().Plant({.kind = OperationKind::kRead, .name_part = name, .for_ever = true});
      }};
  for (const Harm& harm : harms) {
    for (std::size_t kind = 0; kind < 3; ++kind) {
      test_ = TestEngine();
      events_.clear();
      test_.Open(options_).value();
      const std::string name = std::vector<std::string>{AddTable(), Manifest(), "SUPER"}[kind];
      ASSERT_TRUE(
          test_.Get(ScriptRunner::Key(0)).value().has_value());  // Cached blocks must not count.
      harm(name);
      engine().SetScrub(kFast).value();
      RunFor(1s);
      EXPECT_TRUE(Names(name)) << name << ": " << Damage();
      EXPECT_EQ(events_, std::vector{Damage()});
      EXPECT_EQ(engine().GetStatistics().damaged_tables, kind == 0 ? 1u : 0u);
      EXPECT_GT(engine().GetScrubStatus().passes, 1u);
    }
  }
}

TEST_F(Scrub, FindsAnOutdatedSuper) {
  const std::string old = Content("SUPER");
  AddTable();
  test_.memory().SetContent(PathOf("SUPER"), old);
  engine().SetScrub(kFast).value();
  RunFor(1s);
  EXPECT_TRUE(Names("SUPER"));
}

TEST_F(Scrub, KeepsItsRateAndPauseAndLeavesTheCacheAlone) {
  const std::size_t bytes = Content(AddTable(200, 1000)).size();
  const std::uint64_t cached = engine().GetStatistics().cache_bytes;
  engine().SetScrub({.bytes_per_second = 50'000, .pause = 60s}).value();
  RunFor(2s);
  EXPECT_NEAR(static_cast<double>(engine().GetScrubStatus().bytes_read), 100'000, 15'000);
  RunFor(3s);
  const ScrubStatus status = engine().GetScrubStatus();
  EXPECT_EQ(status.passes, 1u);
  EXPECT_GT(status.bytes_read, bytes);
  EXPECT_EQ(engine().GetStatistics().cache_bytes, cached);
  Reopen();
  engine().SetScrub({.bytes_per_second = 50'000, .pause = 60s}).value();
  RunFor(55s);
  EXPECT_EQ(engine().GetScrubStatus().bytes_read, 0u);
  RunFor(10s);
  EXPECT_EQ(engine().GetScrubStatus().passes, 1u);
  engine().SetScrub({.bytes_per_second = 0, .pause = 0s}).value();
  RunFor(10s);
  EXPECT_EQ(engine().GetScrubStatus().passes, 1u);
}

TEST_F(Scrub, ReachesTheLastBlockThoughEveryProcessIsShortLived) {
  AddTable();
  AddTable(1, 100'000);  // One block, larger than what a run may read.
  AddTable(100, 1000);
  const std::string last = engine().BlobFiles().back().name;
  Flip(last, 100'000);
  for (int run = 0; run < 20 && Damage().empty(); ++run) {
    test_.CrashByKill();
    test_.Open(options_).value();
    engine().SetScrub({.bytes_per_second = 50'000}).value();
    RunFor(500ms);
  }
  EXPECT_TRUE(Names(last));
}

TEST_F(Scrub, HoldsNoTableAndNoFileBetweenSteps) {
  const std::string table = AddTable(200, 1000);
  RunFor(1s);  // An idle log closes its spare segment.
  const std::uint64_t open_files = test_.files().open_files();
  engine().SetScrub({.bytes_per_second = 50'000}).value();
  RunFor(1s);
  EXPECT_EQ(test_.files().open_files(), open_files);
  AddTable();
  engine().CompactRange({}).value();
  EXPECT_FALSE(test_.memory().OpenReadable(PathOf(table)).has_value());
  RunFor(1s);
  EXPECT_EQ(engine().GetScrubStatus().passes, 1u);
  EXPECT_EQ(Damage(), "");
}

TEST_F(Scrub, IgnoresTransientErrorsAndShortages) {
  AddTable();
  engine().SetScrub(kFast).value();
  for (std::uint64_t nth = 1; nth < 12; ++nth) {
    test_.files().Plant({.kind = OperationKind::kRead, .nth = nth});
    RunFor(500ms);
  }
  test_.files().SetOpenLimit(0);
  const std::uint64_t passes = engine().GetScrubStatus().passes;
  RunFor(1s);
  EXPECT_EQ(engine().GetScrubStatus().passes, passes);
  test_.files().SetOpenLimit(std::nullopt);
  RunFor(1s);
  EXPECT_GT(engine().GetScrubStatus().passes, passes);
  EXPECT_EQ(Damage(), "");
}

// Each file operation of the scrub is preceded by a flush, a compaction and a new manifest.
TEST_F(Scrub, IsNotFooledByFilesThatAreReplacedDuringAStep) {
  test_.set_manifest_bytes_max(1);
  Reopen();
  AddTable();
  bool is_changing = false;
  int changes = 0;
  test_.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kOpen && !std::exchange(is_changing, true)) {
      for (const std::string manifest = Manifest(); manifest == Manifest(); ++changes) {
        AddTable(2);
        engine().CompactRange({}).value();
      }
      is_changing = false;
    }
  });
  engine().SetScrub(kFast).value();
  RunFor(500ms);
  test_.files().SetHook(nullptr);
  EXPECT_GT(changes, 5);
  EXPECT_GT(engine().GetScrubStatus().passes, 0u);
  EXPECT_EQ(Damage(), "");
}

using DamageReports = Scrub;

TEST_F(DamageReports, EveryReaderReportsCorruptionAndPersistentReadErrors) {
  const std::function<bool()> readers[] = {
      [&] { return test_.Get(ScriptRunner::Key(0)).has_value(); },
      [&] {
        Iterator iterator = engine().NewIterator({});
        iterator.SeekToFirst();
        return iterator.status().has_value();
      },
      [&] { return engine().Verify().has_value(); },
      [&] { return engine().CompactLevel(0).has_value() && Damage().empty(); }};
  for (const auto& read : readers) {
    for (int harm = 0; harm < 8; ++harm) {
      test_ = TestEngine();
      test_.Open(options_).value();
      AddTable();
      const std::string table = AddTable();
      if (harm % 2 == 1) {
        Reopen();  // The reader has to open the table.
      }
      const bool is_damage = harm < 4;
      if (harm < 2) {
        Flip(table, harm == 0 ? 10 : Content(table).size() - 10);
      } else {
        test_.files().Plant({.kind = OperationKind::kRead,
                             .name_part = table,
                             .for_ever = harm < 6,
                             .code = harm / 2 == 2 ? ErrorCode::kNoSpace : ErrorCode::kIo});
      }
      const bool succeeded = read();
      SCOPED_TRACE(testing::Message() << "reader " << &read - readers << ", harm " << harm);
      EXPECT_FALSE(is_damage && succeeded);
      EXPECT_EQ(engine().damage().has_value(), is_damage) << Damage();
    }
  }
}

TEST_F(DamageReports, LostBlocksCountAfterReopening) {
  AddTable();
  Flip(AddTable(), 10);
  engine().CompactRange({}).value();
  EXPECT_TRUE(Names("lost"));
  Reopen();
  EXPECT_TRUE(Names(".sst"));
}

TEST_F(DamageReports, ASalvageBeforeTheFirstReportKeepsTheFileAndTheCause) {
  const std::string table = AddTable();
  AddTable(1);
  Flip(table, 10);
  Reopen();
  static_cast<void>(engine().CompactRange({}));
  RunFor(1s);
  ASSERT_FALSE(ReadWholeFile(test_.memory(), PathOf(table)).has_value());
  EXPECT_TRUE(Names("table " + table + " @0: checksum")) << Damage();
  EXPECT_EQ(std::ranges::count(events_, Damage()), 1);
}

TEST_F(DamageReports, ARemovedTableDoesNotCount) {
  const std::string table = AddTable();
  Iterator old = engine().NewIterator({.fill_cache = false});
  AddTable();
  engine().CompactRange({}).value();
  Flip(table, 10);
  old.SeekToFirst();
  EXPECT_FALSE(old.status().has_value());
  RunFor(1s);
  EXPECT_EQ(Damage(), "");
  EXPECT_TRUE(events_.empty());
}

TEST_F(DamageReports, TheFirstDamageThatACallerNotesStays) {
  engine().core().state.tree.damage().NoteOther({ErrorCode::kIo, "first"});
  engine().core().state.tree.damage().NoteOther({ErrorCode::kCorruption, "second"});
  EXPECT_EQ(engine().damage(), (Error{ErrorCode::kCorruption, "first"}));
}

TEST(ScrubOnThreads, FindsNothingBesideWritesAndLeavesNothingAfterDestroy) {
  const TemporaryDirectory directory;
  Database database = Database::Open(directory / "db", SmallOptions()).value();
  database.SetScrub(kFast).value();
  for (std::uint64_t i = 0; database.GetScrubStatus().passes < 4; ++i) {
    database.Put(ScriptRunner::Key(i % 500), std::string(200, 'v')).value();
  }
  EXPECT_FALSE(database.GetScrubStatus().damage.has_value());
  database.Close().value();
  EXPECT_EQ(database.SetScrub().error().code, ErrorCode::kClosed);
  EXPECT_EQ(Database::Open(directory / "db", {.read_only = true})->SetScrub().error().code,
            ErrorCode::kReadOnly);
  Database::Destroy(directory / "db").value();
  EXPECT_FALSE(std::filesystem::exists(directory / "db"));
}

}  // namespace
}  // namespace firn::scrub_test
