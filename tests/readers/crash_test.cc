// SPDX-License-Identifier: Apache-2.0
//
// Readers during the engine's crash scripts. One catches up between the writer's file operations.
// Others open what a kill or a power loss leaves, and then follow the recovery.
#include <gtest/gtest.h>

#include "engine/run_testing.h"
#include "engine/scripts.h"
#include "readers/reader_testing.h"

namespace firn::reader_crash_test {
namespace {

// The reader must show all durable writes before the recovery, and what that has found after it.
void FollowRecovery(const ScriptRunner& runner, const std::shared_ptr<MemoryFileSystem>& files) {
  TestReader reader(files);
  if (const Result<void> opened = reader.Open(runner.options()); !opened) {
    ASSERT_EQ(opened.error().code, ErrorCode::kNotFound) << opened.error().Describe();
    ASSERT_EQ(runner.history().begun(), 0u);
    return;
  }
  const History& history = runner.history();
  const History::Bounds bounds = history.AfterPowerLoss();
  const auto read = [&reader] {
    reader.CatchUp().value();
    return ReadAll(reader.engine()).value();
  };
  const std::optional<std::size_t> before = history.PrefixThatGives(read(), bounds);
  ASSERT_TRUE(before.has_value());
  TestEngine writer(2, files);
  writer.files().SetHook([&](const Operation& operation) {
    if (operation.kind == OperationKind::kSync) {
      EXPECT_GE(history.PrefixThatGives(read(), bounds), before);
    }
  });
  writer.Open(runner.options()).value();
  writer.files().SetHook(nullptr);
  writer.Put("after", "the crash").value();
  if (!runner.options().wal) {
    writer.engine().Flush().value();
  }
  ASSERT_TRUE(read() == ReadAll(writer.engine()).value());
}

void RunScript(const Script& script, std::uint64_t seed, unsigned scale) {
  Random random(seed);
  ScriptRunner runner(script.OptionsFor(seed % 2 == 0 ? WalAppend::kWrite : WalAppend::kMapped),
                      seed);
  ScriptReader eager(runner);
  ScriptReader late(runner);
  const auto follow = [&runner](ScriptReader& reader) {
    const Result<void> followed = reader.Follow();
    const bool is_too_early = !reader.reader().is_open() && runner.history().begun() == 0 &&
                              followed.error().code == ErrorCode::kNotFound;
    EXPECT_TRUE(followed || is_too_early) << followed.error().Describe();
  };
  runner.Watch([&](const Operation& operation) {
    if (testing::Test::HasFailure() || operation.kind == OperationKind::kRead) {
      return;
    }
    SCOPED_TRACE("before " + std::string(Name(operation.kind)) + " of " + operation.path);
    if (!IsSample() || random.OneIn(3)) {
      follow(eager);
    }
    if (random.OneIn(60)) {
      follow(late);
    }
    if (random.OneIn(IsSample() ? 40 : 5)) {
      const MemoryFileSystem& files = runner.engine().memory();
      FollowRecovery(runner,
                     random.OneIn(3) ? files.CloneAfterKill() : files.CloneAfterPowerLoss(random));
    }
  });
  script.run(runner, scale);
  runner.Watch(nullptr);
  follow(eager);
  follow(late);
  EXPECT_TRUE(eager.reader().is_open());
  EXPECT_TRUE(runner.errors().empty()) << runner.errors().front().Describe();
}

class ReaderDuring : public testing::TestWithParam<Script> {};

TEST_P(ReaderDuring, SeesEveryAcknowledgedWriteAndFollowsTheRecovery) {
  ForSeeds(1, 2, [](std::uint64_t seed) { RunScript(GetParam(), seed, 1); });
}

INSTANTIATE_TEST_SUITE_P(Scripts, ReaderDuring, testing::ValuesIn(AllScripts()),
                         [](const auto& test) { return test.param.name; });

TEST(ReaderCrashSoak, SeesEveryAcknowledgedWriteAndFollowsTheRecovery) {
  const std::vector<Script> scripts = AllScripts();
  Soak(1'000, [&](std::uint64_t seed) { RunScript(scripts[seed / 2 % scripts.size()], seed, 2); });
}

}  // namespace
}  // namespace firn::reader_crash_test
