// SPDX-License-Identifier: Apache-2.0
//
// A restore proves its moment, or refuses.
#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "archive/format/log_piece.h"
#include "base/stamp.h"
#include "engine/archive/archive_testing.h"
#include "env/thread_scheduler.h"
#include "wal/operations.h"

namespace firn::archive_testing::moments {

class ArchiveMoment : public ::testing::Test {
 protected:
  void SetUp() override {
    machine_.setup.pace.base_interval = 1s;
    Open();
  }

  void Open() {
    machine_.Open().value();
    machine_.database.SyncArchive().value();
  }

  // Returns a time at which the key had this value, and which the log has passed.
  ArchiveTime Write(const std::string& value) {
    machine_.database.Put("key", value).value();
    machine_.Run(1s);
    const ArchiveTime time = machine_.Now();
    machine_.Run(1s);
    machine_.database.SyncArchive().value();
    machine_.Run(1ms);
    return time;
  }

  void Load(const std::string& value) {
    BulkLoad load = machine_.database.BeginBulkLoad().value();
    load.Put("key", value).value();
    load.Finish().value();
  }

  std::string ValueAt(const Moment& moment) {
    Result<Content> content = machine_.Restore(moment);
    return content ? (*content)["key"] : content.error().Describe();
  }

  void ExpectRefusal(const Moment& moment, std::string_view text) {
    const Result<Content> content = machine_.Restore(moment);
    ASSERT_FALSE(content);
    EXPECT_EQ(content.error().code, ErrorCode::kNotFound);
    EXPECT_TRUE(Mentions(content.error(), text)) << content.error().Describe();
  }

  TestArchive machine_;
};

TEST(Stamps, LieBetweenTheMicrosecondsThatWereNotedAroundThem) {
  const auto scheduler = MakeThreadScheduler();
  Stamper stamper(scheduler->clock());
  for (int round = 0; round < 1000; ++round) {
    const auto before = MonotonicClock().ExactUnixNow();
    const StampTime time = stamper.Next().time;
    ASSERT_LE(time, MonotonicClock().ExactUnixNow());
    ASSERT_GE(time, before);
  }
}

TEST(Stamps, StartAnEraOnlyAtAStepOfTheClock) {
  SteppedScheduler scheduler(1);
  Stamper stamper(scheduler.clock());
  EXPECT_EQ(stamper.Next().era, 1U);
  scheduler.Advance(24h);
  const Stamp later = stamper.Next();
  EXPECT_EQ(later.era, 1U);
  stamper.Follow({1, later.time + 1ms});
  EXPECT_EQ(stamper.Next(), (Stamp{2, later.time}));
  stamper.Follow(later);
  scheduler.SetWallClockError(2s);
  EXPECT_EQ(stamper.Next(), (Stamp{3, later.time + 2s}));
}

TEST(UnstampedLog, RefusesATimeBesideAClockThatWasAheadOrAnEntryThatWasAppliedLate) {
  std::string operations;
  EncodePut(operations, "key", "value");
  const std::string_view part = operations;
  RecordBlock block;
  std::uint64_t sequence = 0;
  for (const UnixTime time : {10ms, 20ms, 0ms, 40ms, 50ms, 900ms, 60ms}) {
    ++sequence;
    CommittedRecord record;
    record.first = record.last = {sequence};
    record.parts = {&part, 1};
    block.Add(record, {.time = time});
  }
  std::string frames;
  PutFrame(frames, block.bytes());
  const TestArchive machine;
  ArchiveStore store(machine.store);
  const PieceHeader header{.number = 1, .run = 1, .frames_bytes = frames.size()};
  store.PutOnce(PieceObject(1), Encode(header) + frames).value();
  RestorePlan plan{.pieces_end = 2};
  plan.manifest.base.emplace().run = 1;
  plan.manifest.base->first_piece = 1;
  const auto read = [&](UnixTime time) {
    plan.target.moment.time = ClockTick::Of(time);
    return ReadPlannedLog(store, *machine.scheduler, plan, [](const auto&) { return true; });
  };
  EXPECT_TRUE(read(15ms));
  EXPECT_TRUE(Mentions(read(30ms).error(), "have no time"));
  EXPECT_TRUE(read(45ms));
  EXPECT_TRUE(Mentions(read(70ms).error(), "the clock went back"));
}

TEST_F(ArchiveMoment, AClockThatWasWrongForAWhileSpoilsNoOtherTime) {
  std::vector<std::pair<ArchiveTime, std::string>> states;
  for (const auto error : {0h, 24h * 365, 0h, -24h * 365, 0h}) {
    machine_.scheduler->SetWallClockError(error);
    const std::string value = std::to_string(states.size());
    states.emplace_back(Write(value), value);
  }
  for (const auto& [time, value] : states) {
    if (time < machine_.Now()) {
      EXPECT_EQ(ValueAt({.time = time}), value);
    } else {  // The corrected clock may have reached it after the end of the log.
      ExpectRefusal({.time = time}, "(sequence 2), or ");
    }
  }
  ExpectRefusal({.time = states[0].first + 2s}, "in a gap");
  EXPECT_EQ(machine_.History()->size(), states.size());
  EXPECT_EQ(machine_.History()->back().DescribeCause(), "step of the clock");
}

TEST_F(ArchiveMoment, ATimeThatTheClockShowedTwiceIsRefusedWithBothStates) {
  const ArchiveTime once = Write("early");
  const ArchiveTime twice = Write("first");
  machine_.scheduler->SetWallClockError(-2s);
  Write("second");
  const ArchiveTime late = Write("late");
  ExpectRefusal({.time = twice}, "(sequence 2), or ");
  ExpectRefusal({.time = twice}, "(sequence 3)");
  EXPECT_EQ(ValueAt({.sequence = 2}), "first");
  EXPECT_EQ(ValueAt({.time = once}), "early");
  EXPECT_EQ(ValueAt({.time = late}), "late");
}

TEST_F(ArchiveMoment, AClockThatWasAheadAtAStartDoesNotAnswerForLaterTimes) {
  Write("old");
  machine_.Close().value();
  machine_.scheduler->SetWallClockError(24h);
  Open();
  const ArchiveTime skipped = Write("ahead") - 24h;
  machine_.Kill();
  machine_.scheduler->SetWallClockError(0h);
  Open();
  ExpectRefusal({.time = Write("new")}, "the clock was set back");
  ExpectRefusal({.time = machine_.Now() + 1h}, "not archived");
  ExpectRefusal({.time = skipped}, "may have jumped over it");
}

TEST_F(ArchiveMoment, ATimeNeedsALaterRecordAMarkOrAClose) {
  Write("archived");
  machine_.database.Put("key", "pending").value();
  const ArchiveTime time = machine_.Now() + 10s;
  ExpectRefusal({.time = time}, "name no moment");
  EXPECT_EQ(ValueAt({}), "archived");
  machine_.Run(90s, 1s);
  EXPECT_EQ(ValueAt({.time = time}), "pending");
  machine_.Close().value();
  EXPECT_EQ(ValueAt({.time = time + 24h}), "pending");
  EXPECT_EQ(ValueAt({.time = ArchiveTime::max()}), "pending");
  ExpectRefusal({.time = ArchiveTime::min()}, "the history starts at");
  Open();
  ExpectRefusal({.time = time + 24h}, "the history ends at");
}

TEST_F(ArchiveMoment, ARestoreWaitsForTheMarkOfAWriterThatMayBeRunning) {
  const auto restore = [this](ArchiveTime time) {
    TestArchive other = machine_.Beside();
    return RestoreFromArchive(other.environment(), other.CurrentSetup(), kTestDirectory,
                              {.moment = {.time = ClockTick::Of(time)}, .awaits_time_mark = true},
                              RestoredTables::kDownloaded);
  };
  Write("idle");
  machine_.Run(10s);
  EXPECT_EQ(restore(machine_.Now() - 3s).value().sequence.value, 1U);
  ArchiveTime start = machine_.Now();
  EXPECT_FALSE(restore(ArchiveTime::max()));
  EXPECT_EQ(machine_.Now(), start);

  machine_.store->Deny(StoreRequest::kPut, "log/");
  machine_.database.Put("key", "unarchived").value();
  machine_.Run(5s);
  EXPECT_TRUE(Mentions(restore(machine_.Now()).error(), "the history ends at"));
  start = machine_.Now();
  EXPECT_FALSE(restore(start));
  EXPECT_EQ(machine_.Now(), start) << "the mark is overdue";
}

TEST_F(ArchiveMoment, TheNewestStateIsNeverTheEndOfAnOlderRun) {
  Write("old");
  machine_.store->Deny(StoreRequest::kPut, "tables/");
  Load("loaded");
  machine_.database.Put("later", "1").value();
  machine_.Run(3s);
  ExpectRefusal({}, "the last complete state");
  EXPECT_EQ(ValueAt({.sequence = 1}), "old");
}

TEST_F(ArchiveMoment, ABaseWhoseLogIsGoneIsNotTheNewestState) {
  Write("flushed");
  Load("loaded");
  machine_.database.SyncArchive().value();
  const std::uint64_t based = machine_.database.TakeSnapshot().sequence();
  machine_.database.Put("key", "logged").value();
  machine_.database.SyncArchive().value();
  machine_.Kill();
  machine_.store->DropAll(std::string(kLogPrefix));
  EXPECT_NE(ValueAt({}).find("name the last known state"), std::string::npos) << ValueAt({});
  EXPECT_EQ(ValueAt({.sequence = based}), "loaded");
  Open();
  EXPECT_EQ(ValueAt({}), "logged");
}

TEST_F(ArchiveMoment, TheStatesBeforeAndAfterABulkLoadHaveDifferentSequences) {
  Write("old");
  BulkLoad load = machine_.database.BeginBulkLoad().value();
  load.Put("key", "loaded").value();
  const std::uint64_t before = machine_.database.TakeSnapshot().sequence();
  load.Finish().value();
  const std::uint64_t after = machine_.database.TakeSnapshot().sequence();
  machine_.database.SyncArchive().value();
  ASSERT_EQ(machine_.History()->size(), 2U);
  EXPECT_EQ(ValueAt({.sequence = before}), "old");
  EXPECT_EQ(ValueAt({.sequence = after}), "loaded");
}

TEST_F(ArchiveMoment, TheSequenceOfASnapshotDuringABulkLoadRestoresWhatItSaw) {
  // The open snapshot forces the second load to rewrite its tables.
  for (const bool has_open_snapshot : {false, true}) {
    Write("old");
    BulkLoad load = machine_.database.BeginBulkLoad().value();
    load.Put("key", "loaded").value();
    load.Put("padding", std::string(machine_.options.memtable_bytes, 'p')).value();
    const std::optional<Snapshot> open =
        has_open_snapshot ? std::optional(machine_.database.TakeSnapshot()) : std::nullopt;
    std::set<std::pair<std::uint64_t, std::string>> seen;
    bool is_reading = false;
    machine_.files->SetHook([&](const Operation& operation) {
      if (operation.kind == OperationKind::kSync && !std::exchange(is_reading, true)) {
        const Snapshot snapshot = machine_.database.TakeSnapshot();
        seen.emplace(snapshot.sequence(),
                     *machine_.database.Get("key", {.snapshot = &snapshot}).value());
        is_reading = false;
      }
    });
    load.Finish().value();
    machine_.files->SetHook(nullptr);
    machine_.database.SyncArchive().value();
    EXPECT_EQ(seen.size(), 2U);
    for (const auto& [sequence, value] : seen) {
      EXPECT_EQ(ValueAt({.sequence = sequence}), value);
    }
  }
}

TEST_F(ArchiveMoment, NoSequenceRestoresAPartOfALoadWithChanges) {
  machine_.Close().value();
  machine_.options.keep_changes_for = 1h;
  Open();
  BulkLoad load = machine_.database.BeginBulkLoad().value();
  for (std::uint64_t key = 0; key < 5; ++key) {
    load.Put(KeyOf(key), std::string(machine_.options.memtable_bytes, 'v')).value();
  }
  machine_.database.SyncArchive().value();
  const std::uint64_t before = machine_.database.TakeSnapshot().sequence();
  load.Finish().value();
  const std::uint64_t after = machine_.database.TakeSnapshot().sequence();
  machine_.Close().value();
  Open();
  Write("later");
  EXPECT_EQ(machine_.History()->size(), 2U) << "the reopen continues the log";
  EXPECT_EQ(machine_.Restore({.sequence = before})->size(), 0U);
  for (std::uint64_t sequence = before + 1; sequence < after; ++sequence) {
    EXPECT_EQ(machine_.Restore({.sequence = sequence}).value_or(Content{}).size(), 0U);
  }
  EXPECT_EQ(machine_.Restore({.sequence = after})->size(), 5U);
  EXPECT_EQ(machine_.Restore()->size(), 6U);
}

TEST_F(ArchiveMoment, AFailureOfAnyRequestNeverSelectsAnotherState) {
  Write("old");
  machine_.Kill();
  Open();
  const ArchiveTime time = Write("wanted");
  for (const Moment& moment : {Moment{}, Moment{.time = time}, Moment{.sequence = 2}}) {
    for (int failing = 0, requests = 1; failing < requests; ++failing) {
      requests = 0;
      machine_.store->SetHook([&](StoreRequest, std::string_view) {
        return requests++ == failing ? StoreFault::kThrottle : StoreFault::kNone;
      });
      const Result<Content> content = machine_.Restore(moment);
      machine_.store->SetHook(nullptr);
      EXPECT_TRUE(content ? content->at("key") == "wanted"
                          : content.error().code == ErrorCode::kUnavailable);
      requests += content ? 0 : 1;
    }
  }
}

TEST_F(ArchiveMoment, ALostManifestOrPieceFailsOnlyTheMomentsOfItsRun) {
  constexpr std::size_t kRuns = 6;
  std::vector<Moment> moments;
  for (std::size_t run = 0; run < kRuns; ++run) {
    if (run % 3 == 2) {
      machine_.Kill();
      Open();
    } else {
      Load("loaded");
      machine_.database.SyncArchive().value();
    }
    moments.push_back({.time = Write(std::to_string(run))});
    moments.push_back({.sequence = machine_.database.TakeSnapshot().sequence()});
    Write("between");
  }
  for (const std::string_view prefix : {kManifestPrefix, kLogPrefix}) {
    for (const ObjectInfo& object : machine_.store->Objects(prefix)) {
      SCOPED_TRACE(object.name);
      machine_.store->Damage(object.name, 20);
      std::size_t failures = 0;
      for (std::size_t index = 0; index < moments.size(); ++index) {
        if (const std::string value = ValueAt(moments[index]); value != std::to_string(index / 2)) {
          EXPECT_NE(value.find(object.name), std::string::npos) << value;
          ++failures;
        }
      }
      EXPECT_LE(failures, 2U);
      EXPECT_GE(machine_.History().value().size(), kRuns);
      machine_.store->BringBack();
    }
  }
}

TEST_F(ArchiveMoment, ALifecycleRuleThatDeletesOldObjectsSparesLaterMoments) {
  const ArchiveTime expired = Write("old");
  machine_.Kill();
  Open();
  for (int round = 0; round < 20; ++round) {
    Load("old");
    machine_.database.SyncArchive().value();
  }
  const std::vector<ObjectInfo> old = machine_.store->Objects();
  Load("kept");
  machine_.database.SyncArchive().value();
  const ArchiveTime time = Write("wanted");
  Write("newest");
  for (const ObjectInfo& object : old) {
    if (!object.name.starts_with(kTablesPrefix)) {
      machine_.store->Drop(object.name);
    }
  }
  EXPECT_EQ(ValueAt({}), "newest");
  EXPECT_EQ(ValueAt({.time = time}), "wanted");
  EXPECT_EQ(machine_.Restore({.time = expired}).error().code, ErrorCode::kCorruption);
  EXPECT_EQ(machine_.History().value().size(), 1U);
}

TEST_F(ArchiveMoment, TenTimesTheBulkLoadsCostARestoreOnlyAFewMoreRequests) {
  const ArchiveTime time = Write("first");
  const auto gets_after = [&](int loads) {
    for (int load = 0; load < loads; ++load) {
      Load("later");
      machine_.database.SyncArchive().value();
    }
    const std::uint64_t before = machine_.Gets();
    EXPECT_EQ(ValueAt({.time = time}), "first");
    return machine_.Gets() - before;
  };
  const std::uint64_t few = gets_after(15);
  EXPECT_LE(gets_after(135), few + 10);
  ArchiveStore store(machine_.store);
  EXPECT_EQ(ReadNewestManifest(store).value()->runs.size(), 1U);
  EXPECT_EQ(machine_.History()->size(), 151U);
}

}  // namespace firn::archive_testing::moments
