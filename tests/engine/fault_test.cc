// SPDX-License-Identifier: Apache-2.0
//
// Injects transient and permanent file faults. For each script and kind of operation, it fails the
// first call, then the second, and so on. Reads must return only written data, errors must name
// their file, and the first failed write must stop all writes. A full disk must be recoverable, and
// synced writes must survive power loss. Without a WAL, flushed writes must survive, and the
// applied index must say exactly which writes have.
#include <gtest/gtest.h>

#include <cstdio>
#include <map>

#include "engine/run_testing.h"
#include "engine/scripts.h"

namespace firn::fault_test {
namespace {

bool NamesAFile(const Error& error) { return error.context.find('/') != std::string::npos; }

class FaultTrial {
 public:
  FaultTrial(const Script& script, WalAppend way, const Fault& fault)
      : fault_(fault), runner_(script.OptionsFor(way)) {
    runner_.Plant(fault);
    script.run(runner_, 1);
    EXPECT_TRUE(runner_.has_hit_fault()) << "the script is not deterministic";
    Judge();
    runner_.Close();
  }

  // Whether another operation of its kind followed the one that failed.
  bool HasLaterOperation() { return runner_.CountOperations(fault_.kind) > fault_.nth; }

 private:
  void Judge() {
    EXPECT_EQ(runner_.wrong(), "");
    for (const Error& error : runner_.errors()) {
      EXPECT_TRUE(NamesAFile(error)) << error.Describe();
    }
    if (runner_.is_open()) {
      runner_.Check();
      EXPECT_EQ(runner_.wrong(), "");
      JudgeWriting();
    }
    Random random(3);
    for (const unsigned percent : {0u, 60u}) {
      JudgeReopening(random, percent);
    }
    if (fault_.drops_unsynced) {
      JudgeRestart(random);
    }
  }

  void JudgeWriting() {
    if (runner_.write_failed()) {
      const Result<void> put = runner_.engine().Put("refused", "x");
      EXPECT_FALSE(put.has_value());
      EXPECT_EQ(put ? ErrorCode::kIo : put.error().code, ErrorCode::kReadOnly);
    }
    if (fault_.code != ErrorCode::kNoSpace) {
      return;
    }
    for (const Error& error : runner_.errors()) {
      // SUPER is written in place, so kNoSpace there is not transient.
      if (error.context.find("SUPER") != std::string::npos) {
        return;
      }
    }
    runner_.engine().files().ClearFaults();
    runner_.Advance(Backoff::kLongest + std::chrono::seconds(1));
    runner_.Run();
    const std::size_t errors = runner_.errors().size();
    runner_.Put("healed", "yes", true);
    runner_.Flush();
    EXPECT_EQ(runner_.errors().size(), errors) << runner_.errors().back().Describe();
    runner_.Check();
    EXPECT_EQ(runner_.wrong(), "");
  }

  void JudgeReopening(Random& random, unsigned percent) {
    TestEngine after(7, runner_.engine().memory().CloneAfterPowerLoss(random, percent));
    const Result<void> opened = after.Open(runner_.options());
    ASSERT_TRUE(opened.has_value()) << opened.error().Describe();
    const auto content = ReadAll(after.engine());
    ASSERT_TRUE(content.has_value()) << content.error().Describe();
    const History::Bounds bounds = runner_.history().AfterPowerLoss();
    EXPECT_TRUE(runner_.history().PrefixThatGives(*content, bounds).has_value())
        << "not the content after " << bounds.least << " to " << bounds.most << " writes";
    if (!runner_.options().wal) {
      const std::uint64_t applied = after.engine().AppliedIndex();
      EXPECT_TRUE(runner_.history().IsPrefix(*content, applied, bounds))
          << "not the content at the applied index " << applied;
    }
    const auto verified = after.engine().Verify();
    EXPECT_TRUE(verified.has_value()) << verified.error().Describe();
  }

  // The page cache still shows what a failed sync has dropped. A restarted process must not build
  // on those bytes without writing them again.
  void JudgeRestart(Random& random) {
    SCOPED_TRACE("after a restart, a sync and a power loss");
    TestEngine after(7, runner_.engine().memory().CloneAfterKill());
    const Result<void> restarted = after.Open(runner_.options());
    ASSERT_TRUE(restarted.has_value()) << restarted.error().Describe();
    ASSERT_TRUE(after.Put("restarted", "yes") && after.engine().Sync());
    const History::Content content = ReadAll(after.engine()).value();
    after.CrashByPowerLoss(random, 0);
    const Result<void> opened = after.Open(runner_.options());
    ASSERT_TRUE(opened.has_value()) << opened.error().Describe();
    EXPECT_TRUE(ReadAll(after.engine()).value() == content);
  }

  const Fault fault_;
  ScriptRunner runner_;
};

// A permanent fault is also tried as a transient one.
std::vector<Fault> FaultsToTry() {
  std::vector<Fault> faults;
  for (const OperationKind kind : AllOperationKinds()) {
    faults.push_back({.kind = kind, .for_ever = true});
  }
  for (const OperationKind kind :
       {OperationKind::kCreate, OperationKind::kAllocate, OperationKind::kWrite}) {
    faults.push_back({.kind = kind, .for_ever = true, .code = ErrorCode::kNoSpace});
  }
  // Simulates deletion of the directory.
  for (const OperationKind kind :
       {OperationKind::kCreate, OperationKind::kDelete, OperationKind::kRename}) {
    faults.push_back({.kind = kind, .for_ever = true, .code = ErrorCode::kNotFound});
  }
  faults.push_back({.kind = OperationKind::kWrite, .half_done = true});
  faults.push_back({.kind = OperationKind::kWrite, .code = ErrorCode::kNoSpace, .half_done = true});
  faults.push_back({.kind = OperationKind::kSync, .drops_unsynced = true});
  return faults;
}

using OperationCounts = std::map<OperationKind, std::uint64_t>;

OperationCounts RunWithoutFault(const Script& script, WalAppend way) {
  ScriptRunner runner(script.OptionsFor(way));
  // This fault never hits, but it makes reads bypass the page cache as they do in their trials.
  runner.Plant({.kind = OperationKind::kRead, .nth = UINT64_MAX});
  script.run(runner, 1);
  EXPECT_EQ(runner.wrong(), "");
  if (runner.is_dense()) {
    EXPECT_GT(runner.CountDenseFiles(), 1u);
  }
  OperationCounts counts;
  for (const OperationKind kind : AllOperationKinds()) {
    counts[kind] = runner.CountOperations(kind);
  }
  return counts;
}

// Returns the number of trials. If the engine never repeats the operation after a transient fault,
// a permanent fault would give the very same run, and needs no trial.
std::uint64_t TryFault(const Script& script, WalAppend way, const Fault& fault) {
  SCOPED_TRACE(std::string(Name(fault.kind)) + " " + std::to_string(fault.nth) + " " +
               std::string(Name(fault.code)) + (fault.half_done ? " half done" : "") +
               (fault.drops_unsynced ? " drops" : "") +
               (way == WalAppend::kWrite ? " written" : " mapped"));
  Fault transient = fault;
  transient.for_ever = false;
  const bool has_later_operation = FaultTrial(script, way, transient).HasLaterOperation();
  if (!fault.for_ever || !has_later_operation) {
    return 1;
  }
  SCOPED_TRACE("for ever");
  const FaultTrial permanent(script, way, fault);
  return 2;
}

// After failing the nth operation of a kind, skips the next `skipped_after(nth)`.
void TryAllFaults(const Script& script, std::uint64_t (*skipped_after)(std::uint64_t nth)) {
  std::uint64_t trials = 0;
  for (const WalAppend way : script.Ways()) {
    const OperationCounts counts = RunWithoutFault(script, way);
    for (Fault fault : FaultsToTry()) {
      for (; fault.nth <= counts.at(fault.kind); fault.nth += 1 + skipped_after(fault.nth)) {
        trials += TryFault(script, way, fault);
        if (testing::Test::HasFailure()) {
          return;
        }
      }
    }
  }
  std::printf("%s: %llu faults\n", script.name.c_str(), static_cast<unsigned long long>(trials));
}

// EarlyRollOvers fails the same steps as ManifestRollOver, in a fraction of the time.
std::vector<Script> ScriptsToSample() {
  std::vector<Script> scripts = AllScripts();
  std::erase_if(scripts, [](const Script& script) { return script.name == "ManifestRollOver"; });
  return scripts;
}

class FaultDuring : public testing::TestWithParam<Script> {};

TEST_P(FaultDuring, KeepsSyncedWritesAndInventsNoData) {
  TryAllFaults(GetParam(), [](std::uint64_t nth) { return IsSample() ? 3 * nth : nth / 30; });
}

INSTANTIATE_TEST_SUITE_P(Scripts, FaultDuring, testing::ValuesIn(ScriptsToSample()),
                         [](const auto& test) { return test.param.name; });

class FaultInEveryOperation : public testing::TestWithParam<Script> {};

TEST_P(FaultInEveryOperation, KeepsSyncedWritesAndInventsNoData) {
  TryAllFaults(GetParam(), [](std::uint64_t) { return std::uint64_t{0}; });
}

INSTANTIATE_TEST_SUITE_P(Scripts, FaultInEveryOperation, testing::ValuesIn(AllScripts()),
                         [](const auto& test) { return test.param.name; });

TEST(Fault, TheScriptsReachEveryKindOfOperation) {
  OperationCounts total;
  for (const Script& script : ScriptsToSample()) {
    for (const auto& [kind, count] : RunWithoutFault(script, WalAppend::kWrite)) {
      total[kind] += count;
    }
  }
  for (const OperationKind kind : AllOperationKinds()) {
    EXPECT_GT(total[kind], 0u) << Name(kind);
  }
}

TEST(Fault, TheManifestRollsOverTwiceBeforeSamplingBegins) {
  ScriptRunner runner(SmallOptions());
  int manifests = 0;
  runner.Watch([&](const Operation& operation) {
    if (operation.kind == OperationKind::kCreate && runner.is_open() &&
        operation.path.find("MANIFEST") != std::string::npos &&
        runner.CountOperations(OperationKind::kSync) < 30) {
      ++manifests;
    }
  });
  EarlyRollOvers(runner, 1);
  runner.Watch(nullptr);
  EXPECT_GE(manifests, 2);
}

// Otherwise the trials of a script would end at its first kill.
TEST(Fault, StaysPlantedAndCountedAcrossKills) {
  ScriptRunner runner(SmallOptions());
  runner.Plant({.kind = OperationKind::kLink, .nth = 2});
  runner.Open();
  runner.Put("key", "value");
  for (const int copy : {1, 2, 3}) {
    runner.Checkpoint("/copy" + std::to_string(copy));  // Links the only table.
    runner.KillAndReopen();
    EXPECT_EQ(runner.has_hit_fault(), copy >= 2) << copy;
  }
}

TEST(Fault, AFullDiskBlocksOnlyWritesUntilSpaceIsFreed) {
  for (const WalAppend way : {WalAppend::kWrite, WalAppend::kMapped}) {
    Options options = SmallOptions();
    options.wal_append = way;
    TestEngine engine;
    engine.files().SetQuota(6 << 20);
    ASSERT_TRUE(engine.Open(options).has_value());
    History::Content written;
    Result<void> put;
    for (int i = 0; put && i < 100'000; ++i) {
      const std::string key = ScriptRunner::Key(static_cast<std::uint64_t>(i));
      const std::string value(500, static_cast<char>('a' + i * 7 % 26));
      put = engine.Put(key, value);
      if (put) {
        written[key] = value;
      }
    }
    ASSERT_FALSE(put.has_value());
    EXPECT_EQ(put.error().code, ErrorCode::kNoSpace) << put.error().Describe();
    EXPECT_EQ(ReadAll(engine.engine()).value(), written);

    engine.files().SetQuota(64 << 20);
    engine.scheduler().Advance(std::chrono::seconds(1));
    engine.scheduler().RunUntilIdle();
    for (int i = 0; i < 300; ++i) {
      const Result<void> again = engine.Put("more" + std::to_string(i), std::string(500, 'm'));
      ASSERT_TRUE(again.has_value()) << again.error().Describe();
      written["more" + std::to_string(i)] = std::string(500, 'm');
    }
    ASSERT_TRUE(engine.engine().CompactRange({}).has_value());
    EXPECT_EQ(ReadAll(engine.engine()).value(), written);
    Random random(1);
    ASSERT_TRUE(engine.engine().Sync().has_value());
    engine.CrashByPowerLoss(random, 0);
    ASSERT_TRUE(engine.Open(options).has_value());
    EXPECT_EQ(ReadAll(engine.engine()).value(), written);
  }
}

TEST(Fault, DescriptorExhaustionFailsOnlyTheAffectedOperation) {
  ScriptRunner whole(SmallOptions());
  DeepCompactions(whole, 1);
  Random random(1);
  std::uint64_t refused = 0;
  for (std::size_t limit = 1; limit < 40; ++limit) {
    TestEngine engine(1, whole.engine().memory().CloneAfterKill());
    engine.files().SetOpenLimit(limit);
    const Result<void> opened = engine.Open(whole.options());
    refused += opened ? 0 : 1;
    if (opened) {
      for (std::uint64_t i = 0; i < 200; ++i) {
        const auto got = engine.Get(ScriptRunner::Key(i));
        const auto want = whole.engine().Get(ScriptRunner::Key(i));
        if (got) {
          ASSERT_EQ(*got, want.value());
        } else {
          EXPECT_EQ(got.error().code, ErrorCode::kNoSpace);
          EXPECT_TRUE(NamesAFile(got.error()));
        }
      }
    } else {
      EXPECT_EQ(opened.error().code, ErrorCode::kNoSpace) << opened.error().Describe();
    }
    engine.CrashByPowerLoss(random);
    const Result<void> again = engine.Open(whole.options());
    ASSERT_TRUE(again.has_value()) << again.error().Describe();
    EXPECT_TRUE(
        whole.history()
            .PrefixThatGives(ReadAll(engine.engine()).value(), whole.history().AfterPowerLoss())
            .has_value());
  }
  EXPECT_GT(refused, 0u);
}

}  // namespace
}  // namespace firn::fault_test
