// SPDX-License-Identifier: Apache-2.0
//
// Searches handmade logs, because no cluster of this release writes some of them on demand.
#include "replica/restore/moment_search.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/frames.h"
#include "archive/restore/history.h"
#include "archive/stores/testing/faulty_object_store.h"
#include "base/random.h"
#include "env/thread_scheduler.h"
#include "replica/restore/member_search.h"
#include "wal/operations.h"

namespace firn::moment_search_test {
namespace {

using namespace std::chrono_literals;

// The archive of one of three voters. Entry N has revision N.
class MemberLog {
 public:
  MemberLog(std::uint64_t node, Stamp stamp, std::uint64_t entry)
      : archive{"bucket", MemberFolder{1, node}, std::make_shared<FaultyObjectStore>()} {
    state.membership.voters = {NodeId{1}, NodeId{2}, NodeId{3}};
    state.largest_node = NodeId{3};
    for (const NodeId id : state.membership.voters) {
      state.members[id] = {};
    }
    StartFromTables(stamp, entry);
  }

  void StartRun(Stamp stamp, std::uint64_t entry) {
    state.index = {entry};
    manifest_.epoch = header_.run = header_.number + 1;
    Reopen(stamp);
    manifest_.writer = header_.writer;
  }

  // The next start finds its directory behind the archive.
  void GoBack(StampTime now) {
    manifest_.rewinds.push_back(
        {.piece = header_.number + 1, .opened_at = now, .abandoned_at = header_.last.time});
    ++manifest_.number;
    Put(ManifestObject(manifest_.number), Encode(manifest_));
  }

  void StartFromTables(Stamp stamp, std::uint64_t entry) {
    StartRun(stamp, entry);
    manifest_.runs.push_back({.id = header_.run, .first_manifest = ++manifest_.number});
    manifest_.horizon = 1;
    ArchiveBase& base = manifest_.base.emplace();
    base.point = header_.last;
    base.manifest = manifest_.number;
    base.run = header_.run;
    base.first_piece = base.pieces_end = header_.run + 1;
    Put(ManifestObject(manifest_.number), Encode(manifest_));
  }

  void Reopen(Stamp stamp) {
    ++header_.writer;
    AddPiece(stamp, "");
  }

  void Apply(Stamp stamp) {
    state.index = state.index.Next();
    const std::string applied = EncodedState();
    std::string put;
    EncodePut(put, "key", "value");
    const std::string_view part = put;
    const std::uint64_t entry = state.index.value;
    RecordBlock block;
    block.Add({.first = {entry},
               .last = {entry},
               .parts = {&part, 1},
               .applied_index = entry,
               .applied_state = applied},
              stamp);
    std::string frames;
    PutFrame(frames, block.bytes());
    AddPiece(stamp, frames);
  }

  void Expire() {
    ++manifest_.number;
    SetHorizon(manifest_, manifest_.runs.back().first_manifest);
    Put(ManifestObject(manifest_.number), Encode(manifest_));
  }

  void Put(std::string_view name, const std::string& bytes) const {
    ArchiveStore(archive.store).PutOnce(name, bytes).value();
  }

  void LoseManifests(std::uint64_t first) const {
    for (std::uint64_t number = first; number <= manifest_.number; ++number) {
      archive.store->Delete(ManifestObject(number)).value();
    }
  }
  void DamageManifests(std::uint64_t first) const {
    LoseManifests(first);
    for (std::uint64_t number = first; number <= manifest_.number; ++number) {
      Put(ManifestObject(number), "damaged");
    }
  }

  void DamageLastPiece() const {
    archive.store->Delete(PieceObject(header_.number)).value();
    Put(PieceObject(header_.number), "damaged");
  }

  FoundArchive archive;
  ReplicaState state;
  bool has_newer_format = false;

 private:
  std::string EncodedState() const { return has_newer_format ? "\x7f" : Encode(state); }

  void AddPiece(Stamp stamp, const std::string& frames) {
    ++header_.number;
    header_.frames_bytes = frames.size();
    header_.last = {
        stamp.time, {state.index.value}, {state.index.value, EncodedState()}, stamp.era};
    Put(PieceObject(header_.number), Encode(header_) + frames);
  }

  PieceHeader header_;
  ArchiveManifest manifest_;
};

WantedMoment At(StampTime time) { return {.time = ClockTick::Of(time)}; }

// The revision and the first warning, or the refusal.
std::string Search(const std::vector<FoundArchive>& archives, const WantedMoment& wanted = {}) {
  const Result<FoundMoment> found = FindMoment(archives, wanted);
  if (!found) {
    return found.error().context;
  }
  return std::to_string(found->point.sequence.value) +
         (found->warnings.empty() ? "" : ": " + found->warnings[0]);
}

bool Says(const std::string& text, const std::string& part) { return text.contains(part); }

TEST(MomentSearch, ATimeIncludesItsWholeMicrosecondOrMillisecond) {
  MemberLog log(1, {1, 4500us}, 1);
  for (const StampTime time : {5100us, 5101us, 5999us, 6000us, 6200us}) {
    log.Apply({1, time});
  }
  EXPECT_EQ(Search({log.archive}, At(5099us)), "1");
  EXPECT_EQ(Search({log.archive}, At(5100us)), "2");
  EXPECT_PRED2(Says, Search({log.archive}, At(6201us)), ".006201Z: the history ends at");
  EXPECT_EQ(Search({log.archive}, {.time = ClockTick::Of(ArchiveTime(4ms))}), "1");
  EXPECT_EQ(Search({log.archive}, {.time = ClockTick::Of(ArchiveTime(5ms))}), "4");
  EXPECT_EQ(Search({log.archive}, {.time = ClockTick::Of(ArchiveTime(6ms))}), "6");
}

TEST(MomentSearch, AStateOfALaterReleaseAsksForAnUpgrade) {
  MemberLog log(1, {1, 10s}, 1);
  log.Apply({1, 20s});
  log.has_newer_format = true;
  log.Apply({1, 30s});
  EXPECT_EQ(Search({log.archive}, At(25s)), "2");
  for (const WantedMoment& wanted :
       {WantedMoment{}, At(30s), WantedMoment{.revision = 3}, WantedMoment{.etcd_revision = 9}}) {
    EXPECT_PRED2(Says, Search({log.archive}, wanted), "upgrade this program");
  }
  EXPECT_FALSE(IsBeforeJoining(ReadLogEnd(log.archive).value()));
}

TEST(MomentSearch, MembersThatSawATimeInDifferentErasMustAgree) {
  MemberLog early(1, {1, 10s}, 1);
  early.Apply({1, 30s});
  MemberLog late(2, {2, 15s}, 3);
  late.Apply({2, 40s});
  EXPECT_PRED2(Says, Search({early.archive, late.archive}, At(20s)), "the clock was set back");
  EXPECT_EQ(Search({early.archive, late.archive}, At(35s)), "3");
}

TEST(MomentSearch, WithoutStampsATimeAtWhichTheMemberWasStoppedIsRefused) {
  MemberLog log(1, {0, 10s}, 1);
  log.Apply({0, 20s});
  log.Reopen({0, 40s});
  log.Apply({0, 41s});
  log.Apply({0, 50s});
  EXPECT_EQ(Search({log.archive}, At(15s)), "1");
  EXPECT_PRED2(Says, Search({log.archive}, At(30s)), "this member was away");
  EXPECT_EQ(Search({log.archive}, At(45s)), "3");
}

TEST(MomentSearch, WithoutStampsAReplayAfterACrashDoesNotGoBack) {
  MemberLog log(1, {0, 10s}, 1);
  log.Apply({0, 11s});
  log.Apply({0, 12s});
  log.StartFromTables({0, 20s}, 1);
  for (const StampTime time : {22s, 24s, 26s, 28s}) {
    log.Apply({0, time});
  }
  EXPECT_EQ(Search({log.archive}, At(23s)), "3");
  EXPECT_EQ(Search({log.archive}, At(27s)), "4");
}

TEST(MomentSearch, ARemovedMemberGivesTheNewestStateOnlyIfItIsNamed) {
  MemberLog removed(1, {1, 10s}, 1);
  removed.Apply({1, 20s});
  EXPECT_PRED2(Says, Search({removed.archive}), "2: the archive has no log of 2 of the 3 voters");
  EXPECT_PRED2(Says, Search({removed.archive}), "where the newest archived state ends");
  removed.Put(kRemovalPrefix, "without a time");
  EXPECT_PRED2(Says, Search({removed.archive}), "was removed");
  EXPECT_EQ(Search({removed.archive}, At(15s)), "1");
  MemberLog other(3, {1, 20s}, 2);
  EXPECT_EQ(Search({removed.archive, other.archive}), "2");
  removed.archive.is_named = true;
  EXPECT_EQ(Search({removed.archive}), "2");

  other.state.membership.voters.pop_back();
  other.Apply({1, 30s});
  EXPECT_PRED2(Says, Search({other.archive}), "was removed");
}

TEST(MomentSearch, ATimeAfterEveryLogIsRefused) {
  const MemberLog behind(1, {1, 10s}, 1);
  MemberLog ahead(2, {1, 10s}, 1);
  ahead.Apply({1, 20s});
  const std::vector all{behind.archive, ahead.archive};
  EXPECT_EQ(Search(all, At(15s)), "1");
  EXPECT_PRED2(Says, Search(all, At(30s)), "the history ends at");
  ahead.StartFromTables({1, 40s}, 5);
  EXPECT_PRED2(Says, Search(all, At(30s)), "in a gap");
  ahead.StartRun({1, 50s}, 8);
  ahead.Apply({1, 60s});
  EXPECT_FALSE(FindMoment(all, At(70s))) << "the log shows writes that no base has";
}

TEST(MomentSearch, AMemberThatIsOrMayBeBehindIsRefused) {
  const MemberLog intact(1, {1, 10s}, 1);
  MemberLog damaged(2, {1, 10s}, 1);
  damaged.Apply({1, 20s});
  const std::vector all{intact.archive, damaged.archive};
  damaged.LoseManifests(1);
  EXPECT_FALSE(FindMoment(all, {}));
  damaged.DamageLastPiece();
  EXPECT_PRED2(Says, Search(all), "takes that member's state");
}

// Entries 2 to 5 at 20 to 50 s. The tests take a snapshot of the disks after entry 2.
MemberLog LogBeforeRollback(std::uint64_t node = 1) {
  MemberLog log(node, {1, 10s}, 1);
  for (const StampTime time : {20s, 30s, 40s, 50s}) {
    log.Apply({1, time});
  }
  return log;
}

void ReturnToSnapshot(MemberLog& log, StampTime now = 90s) {
  log.GoBack(now);
  log.StartFromTables({1, 20s}, 2);
}

// The time of the state in seconds, or the refusal.
std::string TimeOf(const std::vector<FoundArchive>& archives, const WantedMoment& wanted = {}) {
  const Result<FoundMoment> found = FindMoment(archives, wanted);
  return found ? std::to_string(found->point.time / 1s) : found.error().context;
}

TEST(MomentSearch, AfterDisksGoBackTheNewestStateIsThatOfTheShorterHistory) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  EXPECT_EQ(TimeOf({log.archive}), "50") << "the member may get the same entries again";
  log.Apply({1, 100s});
  EXPECT_EQ(TimeOf({log.archive}), "100");
  log.StartFromTables({1, 20s}, 2);  // A crash, and the replay is not archived yet.
  EXPECT_EQ(TimeOf({log.archive}), "100");
  EXPECT_EQ(TimeOf({log.archive}, {.revision = 3}), "100");
  for (const std::uint64_t revision : {1U, 4U}) {
    EXPECT_PRED2(Says, TimeOf({log.archive}, {.revision = revision}), "by its time");
  }
}

TEST(MomentSearch, ARemovalEndsWithItsHistory) {
  MemberLog log = LogBeforeRollback();
  log.Put(RemovalObject(50s), "text");
  EXPECT_PRED2(Says, TimeOf({log.archive}), "was removed");
  ReturnToSnapshot(log);
  log.Apply({1, 30s});
  EXPECT_PRED2(Says, TimeOf({log.archive}), "was removed") << "only its own disk has gone back";
  ReturnToSnapshot(log, 95s);
  log.Apply({1, 100s});
  EXPECT_EQ(TimeOf({log.archive}), "100");
  log.Put(RemovalObject(110s), "text");
  EXPECT_PRED2(Says, TimeOf({log.archive}), "was removed");
}

TEST(MomentSearch, AMemberThatNeverReturnsAnswersOnlyForTimes) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  log.Apply({1, 100s});
  log.Expire();
  const MemberLog gone = LogBeforeRollback(2);
  for (const auto& all : {std::vector{gone.archive, log.archive}, {log.archive, gone.archive}}) {
    EXPECT_EQ(TimeOf(all), "100");
    EXPECT_EQ(TimeOf(all, {.revision = 3}), "100");
    EXPECT_PRED2(Says, TimeOf(all, {.revision = 4}), "the history ends at");
    EXPECT_FALSE(Reaches(all, {.revision = 4}).value());
    EXPECT_EQ(TimeOf(all, At(45s)), "40");
  }
}

TEST(MomentSearch, AnAbandonedHistoryDoesNotStandInForOneWithoutTables) {
  MemberLog log = LogBeforeRollback();
  log.GoBack(90s);
  log.StartRun({1, 20s}, 2);
  for (const StampTime time : {100s, 110s, 120s}) {
    log.Apply({1, time});
    EXPECT_PRED2(Says, TimeOf({log.archive}), "the store lacks the tables");
    EXPECT_PRED2(Says, TimeOf({LogBeforeRollback(2).archive, log.archive}), "lacks the tables");
    EXPECT_PRED2(Says, TimeOf({log.archive}, {.revision = 3}), "not uploaded");
  }
}

TEST(MomentSearch, ATimeInAnAbandonedHistorySelectsThatHistoryOrNothing) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  MemberLog was_away(2, {1, 20s}, 2);
  for (const StampTime time : {100s, 110s, 120s, 130s, 140s}) {
    log.Apply({1, time});
    was_away.Apply({1, time});
  }
  for (const auto& all : {std::vector{log.archive}, {was_away.archive, log.archive}}) {
    EXPECT_EQ(TimeOf(all, At(20s)), "20");
    EXPECT_EQ(TimeOf(all, At(25s)), "20");
    EXPECT_EQ(TimeOf(all, At(45s)), "40");
    EXPECT_PRED2(Says, TimeOf(all, At(70s)),
                 "gap of the history: choose 1970-01-01T00:00:50.000Z (revision 5) or "
                 "1970-01-01T00:01:40.000Z (revision 3). This member was behind");
    EXPECT_EQ(TimeOf(all, At(105s)), "100");
  }
  EXPECT_PRED2(Says, TimeOf({was_away.archive, LogBeforeRollback().archive}, At(70s)), "ends at");

  log.Expire();
  EXPECT_PRED2(Says, TimeOf({log.archive}, At(45s)), "gap of the history");
  ArchiveStore store(log.archive.store);
  const std::vector<HistorySpan> spans = ReadHistory(store).value();
  ASSERT_EQ(spans.size(), 2U);
  EXPECT_EQ(spans[0].last.time, 20s);
  EXPECT_EQ(spans[1].first.time, 100s);
  EXPECT_EQ(spans[1].DescribeCause(), "directory behind the archive");
}

TEST(MomentSearch, AMemberThatGetsItsLostEntriesAgainHasNoGap) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  for (const StampTime time : {30s, 40s, 50s, 60s}) {
    log.Apply({1, time});
    EXPECT_EQ(TimeOf({log.archive}), time < 60s ? "50" : "60");
  }
  EXPECT_EQ(TimeOf({log.archive}, At(35s)), "30");
  EXPECT_EQ(TimeOf({log.archive}, At(55s)), "50");
  EXPECT_EQ(TimeOf({log.archive}, {.revision = 4}), "40");
  EXPECT_EQ(TimeOf({log.archive}, {.revision = 1}), "10");
}

TEST(MomentSearch, NoticesDisksThatGoBackAcrossAStepOfTheClock) {
  MemberLog log = LogBeforeRollback();
  log.Apply({2, 60s});
  ReturnToSnapshot(log);
  for (const StampTime time : {100s, 110s, 120s, 130s, 140s}) {
    log.Apply({1, time});
    EXPECT_EQ(TimeOf({log.archive}), std::to_string(time / 1s));
    EXPECT_TRUE(Reaches({&log.archive, 1}, At(time - 1s)).value());
  }
  EXPECT_EQ(TimeOf({log.archive}, At(45s)), "40");
  EXPECT_PRED2(Says, TimeOf({log.archive}, At(70s)), "gap of the history");
}

TEST(MomentSearch, ATimeThatTwoHistoriesHaveIsRefused) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log, 21s);  // The clock has gone back with the disks.
  log.Apply({1, 22s});
  EXPECT_EQ(TimeOf({log.archive}), "22");
  log.Apply({1, 38s});
  for (const StampTime time : {25s, 35s}) {
    EXPECT_PRED2(Says, TimeOf({log.archive}, At(time)), "the clock was set back");
  }
  EXPECT_EQ(TimeOf({log.archive}, At(21s)), "20");
}

TEST(MomentSearch, AReturnToTheFirstDiskDoesNotReviveTheRevisionsOfTheSecond) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  log.Apply({1, 100s});
  log.GoBack(110s);  // To the first disk again.
  log.StartFromTables({1, 50s}, 5);
  log.Apply({1, 120s});
  EXPECT_PRED2(Says, TimeOf({log.archive}, {.revision = 3}), "by its time");
  EXPECT_EQ(TimeOf({log.archive}, {.revision = 6}), "120");
}

TEST(MomentSearch, AMemberThatMissedAWholeHistoryDoesNotAnswerForItsTimes) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  log.Apply({1, 100s});
  log.Apply({1, 105s});
  log.GoBack(110s);  // To the first disk again.
  log.StartFromTables({1, 50s}, 5);
  log.Apply({1, 120s});
  MemberLog was_away = LogBeforeRollback(2);
  was_away.Apply({1, 120s});
  for (const auto& all :
       {std::vector{was_away.archive, log.archive}, {log.archive, was_away.archive}}) {
    EXPECT_EQ(TimeOf(all, At(45s)), "40");
    EXPECT_EQ(TimeOf(all, At(102s)), "100");
    EXPECT_PRED2(Says, TimeOf(all, At(107s)), "gap of the history");
  }
  log.Expire();
  EXPECT_PRED2(Says, TimeOf({was_away.archive, log.archive}, At(102s)), "gap of the history");
}

TEST(MomentSearch, AReplayKeepsTheGapOfAnExpiredRewind) {
  MemberLog log = LogBeforeRollback();
  ReturnToSnapshot(log);
  log.Apply({1, 100s});
  log.Apply({1, 110s});
  ReturnToSnapshot(log, 120s);  // This one has the entry of 100 s in its Raft log.
  log.Apply({1, 100s});
  log.Apply({1, 130s});
  log.Expire();
  EXPECT_PRED2(Says, TimeOf({log.archive}, At(45s)), "gap of the history");
}

TEST(MomentSearch, RegainingAHistoryWithoutTablesDoesNotReviveTheOneBefore) {
  MemberLog log = LogBeforeRollback();
  log.GoBack(90s);
  log.StartRun({1, 20s}, 2);
  log.Apply({1, 100s});
  ReturnToSnapshot(log, 110s);
  log.Apply({1, 100s});
  EXPECT_PRED2(Says, TimeOf({log.archive}, {.revision = 4}), "by its time");
}

TEST(MomentSearch, AnAbandonedHistoryIsNotTheNewestIfTheManifestsWithTheRewindAreLost) {
  MemberLog log = LogBeforeRollback();
  log.StartRun({1, 20s}, 2);
  EXPECT_EQ(TimeOf({log.archive}), "50");
  log.Apply({1, 100s});
  EXPECT_PRED2(Says, TimeOf({log.archive}), "the log goes on");
  EXPECT_PRED2(Says, TimeOf({LogBeforeRollback(2).archive, log.archive}), "the log goes on");
}

TEST(MomentSearch, NoRevisionSelectsAnAbandonedHistoryIfTheManifestsWithTheRewindAreGone) {
  for (const auto harm : {&MemberLog::LoseManifests, &MemberLog::DamageManifests}) {
    for (const StampTime write_time : {100s, 35s}) {  // The clock may go back with the disks.
      for (const int writes : {1, 5}) {
        MemberLog log = LogBeforeRollback();
        ReturnToSnapshot(log, write_time - 1s);
        for (int write = 0; write < writes; ++write) {
          log.Apply({1, write_time + write * 1s});
        }
        (log.*harm)(2);
        EXPECT_FALSE(FindMoment({&log.archive, 1}, {}));
        for (std::uint64_t revision = 3; revision <= 5; ++revision) {
          EXPECT_FALSE(FindMoment({&log.archive, 1}, {.revision = revision})) << revision;
        }
        EXPECT_EQ(TimeOf({log.archive}, At(15s)), "10");
      }
    }
  }
}

TEST(MomentSearch, AMemberThatNeverReturnsDoesNotStandInForOneWithoutManifests) {
  for (const auto harm : {&MemberLog::LoseManifests, &MemberLog::DamageManifests}) {
    for (const std::uint64_t first : {1U, 2U, 3U}) {
      MemberLog log = LogBeforeRollback();
      ReturnToSnapshot(log);
      log.Apply({1, 100s});
      (log.*harm)(first);
      const std::vector all{LogBeforeRollback(2).archive, log.archive};
      EXPECT_FALSE(FindMoment(all, {.revision = 4})) << first;
    }
  }
}

TEST(MomentSearch, DamageAtTheEndOfALogDoesNotReviveAMemberThatNeverReturns) {
  for (const bool is_returned_one_damaged : {true, false}) {
    SCOPED_TRACE(is_returned_one_damaged);
    MemberLog log = LogBeforeRollback();
    ReturnToSnapshot(log);
    log.Apply({1, 100s});
    log.Apply({1, 110s});
    const MemberLog gone = LogBeforeRollback(2);
    (is_returned_one_damaged ? log : gone).DamageLastPiece();
    EXPECT_EQ(TimeOf({gone.archive, log.archive}, {.revision = 3}), "100");
    EXPECT_NE(TimeOf({gone.archive, log.archive}, {.revision = 4}), "40");
  }
}

TEST(MomentSearch, LostManifestsOfAReplayDoNotFailEarlierRevisions) {
  MemberLog log = LogBeforeRollback();
  log.StartFromTables({1, 20s}, 2);
  log.LoseManifests(2);
  for (const StampTime time : {30s, 40s, 50s, 60s}) {
    log.Apply({1, time});
    EXPECT_EQ(TimeOf({log.archive}, {.revision = 4}), "40");
  }
}

// A cluster whose member crashes, and whose disks go back to random earlier states.
class ForkingCluster {
 public:
  explicit ForkingCluster(std::uint64_t seed) : random_(seed) {}

  void Step() {
    if (random_.OneIn(3)) {
      const bool goes_back = random_.OneIn(2);
      if (goes_back) {
        history = snapshots_[random_.Below(snapshots_.size())];
        flushed_ = 1;
        is_followed_by_rollback[entry_times.back()] = true;
        log.GoBack(entry_times.back() + 5s);
      }
      do {
        Restart();
      } while (random_.OneIn(3));
    }
    Replay(history.size());
    entry_times.push_back(entry_times.back() + 10s);
    history.push_back(entry_times.back());
    log.Apply({1, history.back()});
    snapshots_.push_back(history);
  }

  void Restart() {
    flushed_ += random_.Below(history.size() - flushed_ + 1);
    log.StartFromTables({1, history[flushed_ - 1]}, flushed_);
    Replay(flushed_ + random_.Below(history.size() - flushed_ + 1));
  }

  MemberLog log{1, {1, 10s}, 1};
  std::vector<StampTime> history{10s};      // The time of each entry of the current one.
  std::vector<StampTime> entry_times{10s};  // Of the entries of all histories.
  std::map<StampTime, bool> is_followed_by_rollback;

 private:
  void Replay(std::size_t entries) {
    while (log.state.index.value < entries) {
      log.Apply({1, history[log.state.index.value]});
    }
  }

  Random random_;
  std::vector<std::vector<StampTime>> snapshots_{history};
  std::size_t flushed_ = 1;
};

TEST(MomentSearch, EveryTimeGivesItsOwnStateAcrossCrashesAndRollbacks) {
  const std::shared_ptr<Scheduler> scheduler = MakeThreadScheduler(1);
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    SCOPED_TRACE(seed);
    ForkingCluster cluster(seed);
    const auto search = [&](WantedMoment wanted) {
      wanted.scheduler = scheduler;
      const Result<FoundMoment> found = FindMoment({&cluster.log.archive, 1}, wanted);
      return found ? found->point.time : StampTime(0);
    };
    for (int step = 0; step < 15; ++step) {
      cluster.Step();
      ASSERT_EQ(search({}), cluster.entry_times.back());
      for (std::uint64_t revision = 1; revision <= cluster.history.size() + 1; ++revision) {
        const StampTime found = search({.revision = revision});
        ASSERT_TRUE(found == 0s || found == cluster.history.at(revision - 1)) << revision;
      }
    }
    cluster.Restart();
    ASSERT_EQ(search({}), cluster.entry_times.back());
    for (const StampTime time : cluster.entry_times) {
      ASSERT_EQ(search(At(time)), time) << Search({cluster.log.archive}, At(time));
      const StampTime between = search(At(time + 5s));
      const bool may_refuse =
          cluster.is_followed_by_rollback[time] || time == cluster.entry_times.back();
      ASSERT_TRUE(between == time || (may_refuse && between == 0s)) << time.count();
    }
  }
}

}  // namespace
}  // namespace firn::moment_search_test
