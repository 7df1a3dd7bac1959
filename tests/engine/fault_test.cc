// SPDX-License-Identifier: Apache-2.0
//
// Injects transient and permanent file faults. For each script and kind of operation, it fails the
// first call, then the second, and so on until the fault is no longer hit. Reads must return only
// written data, errors must name their file, and the first failed write must stop all writes. A
// full disk must be recoverable, and synced writes must survive power loss.
#include <gtest/gtest.h>

#include <cstdio>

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
    hit_ = runner_.has_hit_fault();
    if (hit_) {
      Judge();
    } else if (runner_.is_dense()) {
      EXPECT_GT(runner_.engine().dense_files().Of(script.compression), 1u);
    }
  }

  bool hit() const { return hit_; }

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
    const auto verified = after.engine().Verify();
    EXPECT_TRUE(verified.has_value()) << verified.error().Describe();
  }

  const Fault fault_;
  ScriptRunner runner_;
  bool hit_ = false;
};

std::vector<Fault> FaultsToTry() {
  std::vector<Fault> faults;
  for (const OperationKind kind :
       {OperationKind::kOpen, OperationKind::kCreate, OperationKind::kAllocate,
        OperationKind::kRead, OperationKind::kWrite, OperationKind::kLend, OperationKind::kCommit,
        OperationKind::kSync, OperationKind::kClose, OperationKind::kSyncDirectory,
        OperationKind::kDelete, OperationKind::kLink, OperationKind::kRename,
        OperationKind::kList}) {
    for (const bool for_ever : {false, true}) {
      faults.push_back({.kind = kind, .for_ever = for_ever});
    }
  }
  for (const OperationKind kind :
       {OperationKind::kCreate, OperationKind::kAllocate, OperationKind::kWrite}) {
    for (const bool for_ever : {false, true}) {
      faults.push_back({.kind = kind, .for_ever = for_ever, .code = ErrorCode::kNoSpace});
    }
  }
  // Simulates deletion of the directory.
  for (const OperationKind kind :
       {OperationKind::kCreate, OperationKind::kDelete, OperationKind::kRename}) {
    for (const bool for_ever : {false, true}) {
      faults.push_back({.kind = kind, .for_ever = for_ever, .code = ErrorCode::kNotFound});
    }
  }
  faults.push_back({.kind = OperationKind::kWrite, .half_done = true});
  faults.push_back({.kind = OperationKind::kWrite, .code = ErrorCode::kNoSpace, .half_done = true});
  faults.push_back({.kind = OperationKind::kSync, .drops_unsynced = true});
  return faults;
}

std::vector<Script> ScriptsToTry() {
  std::vector<Script> scripts = AllScripts();
  // Scripts without a log have other guarantees, and the roll-over is slow.
  std::erase_if(scripts, [](const Script& script) {
    return !script.wal || script.name == "ManifestRollOver";
  });
  return scripts;
}

class FaultDuring : public testing::TestWithParam<Script> {};

TEST_P(FaultDuring, KeepsSyncedWritesAndInventsNoData) {
  std::uint64_t trials = 0;
  for (Fault fault : FaultsToTry()) {
    for (const WalAppend way : GetParam().Ways()) {
      for (fault.nth = 1;; fault.nth += 1 + (kIsSanitized ? 3 * fault.nth : fault.nth / 30)) {
        SCOPED_TRACE(std::string(Name(fault.kind)) + " " + std::to_string(fault.nth) +
                     (fault.for_ever ? " for ever " : " once ") + std::string(Name(fault.code)) +
                     (fault.half_done ? " half done" : "") +
                     (fault.drops_unsynced ? " drops" : "") +
                     (way == WalAppend::kWrite ? " written" : " mapped"));
        const FaultTrial trial(GetParam(), way, fault);
        ++trials;
        if (!trial.hit() || HasFailure()) {
          break;
        }
      }
      if (HasFailure()) {
        return;
      }
    }
  }
  std::printf("%s: %llu faults\n", GetParam().name.c_str(),
              static_cast<unsigned long long>(trials));
}

INSTANTIATE_TEST_SUITE_P(Scripts, FaultDuring, testing::ValuesIn(ScriptsToTry()),
                         [](const auto& test) { return test.param.name; });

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
