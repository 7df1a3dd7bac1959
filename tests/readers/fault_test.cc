// SPDX-License-Identifier: Apache-2.0
//
// Readers during the engine's fault scripts, with faults in their own reads or in the writer's
// operations. A reader always shows a prefix, and catches up once its own faults end.
#include <gtest/gtest.h>

#include "engine/run_testing.h"
#include "engine/scripts.h"
#include "readers/reader_testing.h"

namespace firn::reader_fault_test {
namespace {

void ExpectToFollow(ScriptReader& reader) {
  const Result<void> followed = reader.Follow();
  EXPECT_TRUE(followed.has_value()) << followed.error().Describe();
}

class ReaderFaultDuring : public testing::TestWithParam<Script> {};

TEST_P(ReaderFaultDuring, RecoversFromItsOwnFailedReads) {
  ForSeeds(1, 6, [](std::uint64_t seed) {
    constexpr std::array kKinds = {OperationKind::kOpen, OperationKind::kRead,
                                   OperationKind::kList};
    Random random(seed);
    ScriptRunner runner(GetParam().OptionsFor(WalAppend::kWrite), seed);
    ScriptReader reader(runner);
    FaultyFileSystem& files = reader.reader().files();
    runner.Watch([&](const Operation&) {
      if (runner.history().begun() == 0 || HasFailure() || !random.OneIn(8)) {
        return;
      }
      const OperationKind kind = kKinds[random.Below(kKinds.size())];
      files.Plant({.kind = kind,
                   .nth = kind == OperationKind::kList ? 1 : 1 + random.Below(14),
                   .for_ever = random.OneIn(4),
                   .code = random.OneIn(3) ? ErrorCode::kNoSpace : ErrorCode::kIo});
      if (const Result<void> followed = reader.Follow(); !followed) {
        const Error& error = followed.error();
        EXPECT_TRUE(error.code == ErrorCode::kIo || error.code == ErrorCode::kNoSpace)
            << error.Describe();
        EXPECT_NE(error.context.find(kTestDirectory), std::string::npos) << error.Describe();
      }
      files.ClearFaults();
      if (random.OneIn(2)) {
        ExpectToFollow(reader);
      }
    });
    GetParam().run(runner, 1);
    runner.Watch(nullptr);
    ExpectToFollow(reader);
    EXPECT_GT(files.faults_hit(), 0u);
  });
}

TEST_P(ReaderFaultDuring, FollowsAWriterThatFailsAndRestarts) {
  const std::vector<Fault> faults = {
      {.kind = OperationKind::kCreate},
      {.kind = OperationKind::kAllocate, .code = ErrorCode::kNoSpace},
      {.kind = OperationKind::kWrite, .half_done = true},
      {.kind = OperationKind::kWrite, .code = ErrorCode::kNoSpace, .half_done = true},
      {.kind = OperationKind::kCommit},
      {.kind = OperationKind::kSync},
      {.kind = OperationKind::kSyncDirectory},
      {.kind = OperationKind::kDelete, .for_ever = true}};
  ForSeeds(1, 12, [&](std::uint64_t seed) {
    Random random(seed + GetParam().name.size());
    for (int trial = 0; trial < 2; ++trial) {
      Fault fault = faults[random.Below(faults.size())];
      fault.nth = 1 + random.Below(12);
      SCOPED_TRACE(std::string(Name(fault.kind)) + " " + std::to_string(fault.nth));
      ScriptRunner runner(GetParam().OptionsFor(WalAppend::kWrite), seed);
      ScriptReader reader(runner);
      runner.engine().files().Plant(fault);
      runner.Watch([&](const Operation&) {
        if (runner.history().acknowledged() > 0 && !HasFailure() && random.OneIn(20)) {
          ExpectToFollow(reader);
        }
      });
      GetParam().run(runner, 1);
      runner.Watch(nullptr);
      runner.engine().files().ClearFaults();
      runner.is_open() ? runner.KillAndReopen() : runner.Open();
      runner.Put("after", "the fault");
      ExpectToFollow(reader);
    }
  });
}

std::vector<Script> ScriptsWithALog() {
  std::vector<Script> scripts = AllScripts();
  std::erase_if(scripts, [](const Script& script) { return !script.wal; });
  return scripts;
}

INSTANTIATE_TEST_SUITE_P(Scripts, ReaderFaultDuring, testing::ValuesIn(ScriptsWithALog()),
                         [](const auto& test) { return test.param.name; });

}  // namespace
}  // namespace firn::reader_fault_test
