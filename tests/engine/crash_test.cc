// SPDX-License-Identifier: Apache-2.0
//
// Crashes a script before every sync, directory sync, delete, allocation, rename and link. The
// in-memory file system is cloned as a kill or a power loss would leave it. Each clone is opened,
// compared with the history (script_runner.h), written to, crashed and reopened. Some of these
// recoveries are themselves crashed in the same way. The wall clock of a recovery may be a year
// ahead or behind, and is corrected afterwards.
#include <gtest/gtest.h>

#include <cstdio>
#include <set>

#include "db/directory/directory.h"
#include "engine/run_testing.h"
#include "engine/scripts.h"

namespace firn::crash_test {
namespace {

// Maximum nesting depth of crashes during recovery.
constexpr int kNestedMax = 3;

struct Crash {
  std::shared_ptr<MemoryFileSystem> files;
  History::Bounds bounds;
  History::Bounds after_power_loss;  // Applies if power loss interrupts the next recovery.
  std::string how;
};

class CrashTrial {
 public:
  CrashTrial(const Script& script, WalAppend way, std::uint64_t seed, unsigned scale)
      : script_(script), random_(seed), scale_(scale), runner_(script.OptionsFor(way), seed) {}

  void Run() {
    runner_.Watch([this](const Operation& operation) { OnOperation(operation); });
    script_.run(runner_, scale_);
    runner_.Watch(nullptr);
    CrashNow("at the end");
    if (runner_.is_dense()) {
      EXPECT_GT(runner_.CountDenseFiles(), 1u);
    }
    EXPECT_EQ(runner_.wrong(), "");
    for (const Error& error : runner_.errors()) {
      ADD_FAILURE() << "without any fault: " << error.Describe();
    }
  }

  std::uint64_t points() const { return points_; }
  std::uint64_t trials() const { return trials_; }

 private:
  static bool ChangesTheDisk(const Operation& operation) {
    switch (operation.kind) {
      case OperationKind::kSync:
      case OperationKind::kSyncDirectory:
      case OperationKind::kDelete:
      case OperationKind::kAllocate:
      case OperationKind::kRename:
      case OperationKind::kLink: return true;
      default: return false;
    }
  }

  void OnOperation(const Operation& operation) {
    if (ChangesTheDisk(operation)) {
      CrashNow("before " + std::string(Name(operation.kind)) + " of " + operation.path);
    }
  }

  void CrashNow(const std::string& where) {
    if (testing::Test::HasFailure()) {
      return;
    }
    ++points_;
    if (IsSample() && !random_.OneIn(8)) {
      return;
    }
    const MemoryFileSystem& files = runner_.engine().memory();
    const History::Bounds kill = AfterKill();
    const History::Bounds power = runner_.history().AfterPowerLoss();
    Try({files.CloneAfterKill(), kill, power, "kill " + where}, 0);
    for (const unsigned percent : {0u, 50u, 100u}) {
      Try({files.CloneAfterPowerLoss(random_, percent), power, power,
           "power loss with " + std::to_string(percent) + " % " + where},
          0);
    }
    Try({files.CloneAfterPowerLoss(random_), power, power, "power loss " + where}, 0);
  }

  // Without a log, a kill loses as much as a power loss.
  History::Bounds AfterKill() const {
    return runner_.options().wal ? runner_.history().AfterKill()
                                 : runner_.history().AfterPowerLoss();
  }

  // Recovers from the crash, and sometimes crashes that recovery too.
  void Try(const Crash& crash, int depth) {
    SCOPED_TRACE(crash.how);
    if (testing::Test::HasFatalFailure()) {
      return;
    }
    ++trials_;
    TestEngine engine(1 + trials_, crash.files);
    engine.set_manifest_bytes_max(8 << 10);  // As in ManifestRollOver.
    engine.set_always_dense(runner_.is_dense());
    engine.clock().CopyFrom(runner_.engine().clock());
    for (int boot = 0; boot <= depth && crash.how.contains("power loss"); ++boot) {
      engine.clock().Reboot();
    }
    engine.SetWallClockError(std::chrono::days(365) * (static_cast<int>(random_.Below(3)) - 1));
    if (depth < kNestedMax && random_.OneIn(depth == 0 ? 20 : 2)) {
      engine.files().SetHook([this, &crash, &engine, depth](const Operation& operation) {
        if (ChangesTheDisk(operation) && random_.OneIn(4)) {
          CrashInside(crash, engine, operation, depth);
        }
      });
    }
    const Result<void> opened = engine.Open(runner_.options());
    engine.files().SetHook(nullptr);
    if (!opened) {
      // A crash during creation may leave no database, but never a corrupt one.
      ADD_FAILURE() << "reopening: " << opened.error().Describe();
      return;
    }
    CheckFiles(engine);
    if (runner_.has_lifetimes()) {
      engine.scheduler().RunUntilIdle();
      ASSERT_TRUE(engine.engine().Flush().has_value());
      engine.scheduler().RunUntilIdle();
    }
    engine.SetWallClockError({});
    Examine(engine, crash.bounds);
  }

  void CrashInside(const Crash& crash, TestEngine& engine, const Operation& operation, int depth) {
    const std::string how = crash.how + ", then before " + std::string(Name(operation.kind)) +
                            " of " + operation.path + " while reopening";
    if (random_.OneIn(2)) {
      Try({engine.memory().CloneAfterKill(), crash.bounds, crash.after_power_loss, how}, depth + 1);
    } else {
      Try({engine.memory().CloneAfterPowerLoss(random_), crash.after_power_loss,
           crash.after_power_loss, how},
          depth + 1);
    }
  }

  void Examine(TestEngine& engine, History::Bounds bounds) {
    const std::optional<History::Content> content = Read(engine);
    if (!content) {
      return;
    }
    const auto length = runner_.history().PrefixThatGives(*content, bounds);
    ASSERT_TRUE(length.has_value())
        << "the content is that of no prefix of " << bounds.least << " to " << bounds.most
        << " writes; " << content->size() << " keys: " << Explain(*content);
    if (!runner_.options().wal) {
      ASSERT_TRUE(runner_.history().PrefixThatGives(
          *content, {engine.engine().AppliedIndex(), engine.engine().AppliedIndex()}))
          << "applied index " << engine.engine().AppliedIndex() << ", but the content differs";
    }
    GoOn(engine, *content);
  }

  std::optional<History::Content> Read(TestEngine& engine) {
    Result<History::Content> content = ReadAll(engine.engine());
    EXPECT_TRUE(content.has_value()) << content.error().Describe();
    const Result<void> sound = engine.engine().CheckInvariants();
    EXPECT_TRUE(sound.has_value()) << sound.error().Describe();
    const auto verified = engine.engine().Verify();
    EXPECT_TRUE(verified.has_value()) << verified.error().Describe();
    return content ? std::optional(*std::move(content)) : std::nullopt;
  }

  // Finds the matching prefix without bounds, to tell a lost write from a hole.
  std::string Explain(const History::Content& content) const {
    const auto any = runner_.history().PrefixThatGives(content, {0, runner_.history().begun()});
    return any ? "it is that after " + std::to_string(*any) : "it never was the content";
  }

  // After recovery, only one manifest and its live tables may remain.
  void CheckFiles(TestEngine& engine) {
    const auto listing = ListDirectory(engine.memory(), kTestDirectory);
    ASSERT_TRUE(listing.has_value());
    std::set<std::string> on_disk;
    for (const TableName& table : listing->tables) {
      on_disk.insert(Describe(table));
    }
    std::set<std::string> live;
    const std::shared_ptr<const View> view = engine.engine().CurrentViewReference();
    for (const auto& added : view->version->Snapshot().added) {
      live.insert(Describe(added.table.name));
    }
    ASSERT_EQ(on_disk, live);
    ASSERT_EQ(listing->manifests.size(), 1u);
  }

  // Writes, runs background work, crashes again and checks that nothing is lost.
  void GoOn(TestEngine& engine, History::Content content) {
    const std::string again = "written after the crash";
    WriteOptions options;
    if (runner_.options().wal) {
      options.durability = Durability::kDisk;
    }
    const Result<void> put = engine.Put(again, "yes", options);
    ASSERT_TRUE(put.has_value()) << put.error().Describe();
    if (random_.OneIn(2)) {
      engine.scheduler().RunUntilIdle();
    }
    if (!runner_.options().wal) {
      const auto flushed = engine.engine().Flush();
      ASSERT_TRUE(flushed.has_value()) << flushed.error().Describe();
    }
    content[again] = "yes";
    engine.CrashByPowerLoss(random_);
    const Result<void> opened = engine.Open(runner_.options());
    ASSERT_TRUE(opened.has_value()) << "after another crash: " << opened.error().Describe();
    const std::optional<History::Content> now = Read(engine);
    ASSERT_TRUE(now && *now == content) << "a second crash changed the content";
  }

  const Script& script_;
  Random random_;
  const unsigned scale_;
  ScriptRunner runner_;
  std::uint64_t points_ = 0;
  std::uint64_t trials_ = 0;
};

void RunTrial(const Script& script, WalAppend way, std::uint64_t seed, unsigned scale) {
  CrashTrial trial(script, way, seed, scale);
  trial.Run();
  std::printf("%s, %s: %llu crash points, %llu reopenings\n", script.name.c_str(),
              way == WalAppend::kWrite ? "written" : "mapped",
              static_cast<unsigned long long>(trial.points()),
              static_cast<unsigned long long>(trial.trials()));
}

struct CrashCase {
  Script script;
  WalAppend way = WalAppend::kWrite;

  std::string Name() const {
    return script.name + (way == WalAppend::kWrite ? "Written" : "Mapped");
  }
  friend void PrintTo(const CrashCase& crash_case, std::ostream* out) { *out << crash_case.Name(); }
};

std::vector<CrashCase> AllCases() {
  std::vector<CrashCase> cases;
  for (const Script& script : AllScripts()) {
    for (const WalAppend way : script.Ways()) {
      cases.push_back({script, way});
    }
  }
  return cases;
}

class CrashDuring : public testing::TestWithParam<CrashCase> {};

TEST_P(CrashDuring, RecoversAPrefixWithAllAcknowledgedWrites) {
  ForSeeds(1, 2, [](std::uint64_t seed) { RunTrial(GetParam().script, GetParam().way, seed, 1); });
}

INSTANTIATE_TEST_SUITE_P(Scripts, CrashDuring, testing::ValuesIn(AllCases()),
                         [](const auto& test) { return test.param.Name(); });

// Regression test. A flush's edit advances the first live log segment. When the edit ran out of
// space, the replacement manifest recorded the new segment but not the table, so a crash at that
// point lost the flushed writes.
TEST(CrashScripts, AnEditThatRanOutOfSpaceDoesNotAffectTheNextManifest) {
  Options options = SmallOptions();
  options.compact_when_idle = false;
  ScriptRunner runner(options);
  runner.Open();
  WriteSome(runner, 20, 100, 30);
  runner.Sync();
  const History::Content content = ReadAll(runner.engine().engine()).value();
  runner.engine().files().Plant(
      {.kind = OperationKind::kWrite, .name_part = "MANIFEST", .code = ErrorCode::kNoSpace});
  Random random(1);
  int crashes = 0;
  runner.Watch([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync || operation.kind == OperationKind::kSyncDirectory) {
      TestEngine after(2, runner.engine().memory().CloneAfterPowerLoss(random));
      const Result<void> opened = after.Open(runner.options());
      ASSERT_TRUE(opened.has_value()) << opened.error().Describe();
      ASSERT_EQ(ReadAll(after.engine()).value(), content) << "before a sync of " << operation.path;
      ++crashes;
    }
  });
  runner.Flush();
  EXPECT_EQ(runner.errors().size(), 1u);
  runner.Advance(std::chrono::seconds(1));
  runner.Run();
  runner.Watch(nullptr);
  EXPECT_GT(crashes, 6);
  EXPECT_EQ(runner.engine().files().faults_hit(), 1u);
  EXPECT_EQ(runner.engine().engine().Levels()[0].tables.size(), 1u);
}

TEST(CrashScripts, TriggerAManifestRollOver) {
  ScriptRunner runner(SmallOptions());
  ManifestRollOver(runner, 1);
  const auto listing = ListDirectory(runner.engine().memory(), kTestDirectory);
  ASSERT_EQ(listing.value().manifests.size(), 1u);
  EXPECT_GT(listing.value().manifests[0], ManifestNumber{1});
}

TEST(CrashSoak, RecoversAPrefixWithAllAcknowledgedWrites) {
  const std::vector<Script> scripts = AllScripts();
  Soak(1'000, [&](std::uint64_t seed) {
    const WalAppend way = seed % 2 == 0 ? WalAppend::kWrite : WalAppend::kMapped;
    Script script = scripts[seed / 2 % scripts.size()];
    if (Random(seed).OneIn(3)) {
      script.durability = Options().durability;
    }
    RunTrial(script, way, seed, 3);
  });
}

}  // namespace
}  // namespace firn::crash_test
