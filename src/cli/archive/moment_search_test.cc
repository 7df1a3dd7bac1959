// SPDX-License-Identifier: Apache-2.0
//
// Searches handmade logs, because no cluster of this release writes some of them on demand.
#include "cli/archive/moment_search.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "archive/frames.h"
#include "archive/stores/testing/faulty_object_store.h"
#include "base/random.h"
#include "env/thread_scheduler.h"
#include "wal/operations.h"

namespace firn::cli::moment_search_test {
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
    const std::string applied = Encode(state);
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

  void Put(std::string_view name, const std::string& bytes) const {
    ArchiveStore(archive.store).PutOnce(name, bytes).value();
  }

  FoundArchive archive;
  ReplicaState state;

 private:
  void AddPiece(Stamp stamp, const std::string& frames) {
    ++header_.number;
    header_.frames_bytes = frames.size();
    header_.last = {stamp.time, {state.index.value}, {state.index.value, Encode(state)}, stamp.era};
    Put(PieceObject(header_.number), Encode(header_) + frames);
  }

  PieceHeader header_;
  ArchiveManifest manifest_;
};

WantedMoment At(StampTime time) { return {.time = ClockTick::Of(time)}; }

// The revision and the notes, or the refusal.
std::string Search(const std::vector<FoundArchive>& archives, const WantedMoment& wanted = {}) {
  const Result<FoundMoment> found = FindMoment(archives, wanted);
  if (!found) {
    return found.error().context;
  }
  return std::to_string(found->point.sequence.value) +
         (found->notes.empty() ? "" : ": " + found->notes[0]);
}

bool Says(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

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
  removed.Put(kRemovalObject, "text");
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

// Entries 2 to 5 at 20 to 50 s. The tests take a snapshot of the disks after entry 2.
MemberLog LogBeforeRollback(std::uint64_t node = 1) {
  MemberLog log(node, {1, 10s}, 1);
  for (const StampTime time : {20s, 30s, 40s, 50s}) {
    log.Apply({1, time});
  }
  return log;
}

TEST(MomentSearch, AfterDisksGoBackTheNewestStateIsThatOfTheShorterHistory) {
  MemberLog log = LogBeforeRollback();
  log.StartFromTables({1, 20s}, 2);
  log.Apply({1, 100s});
  EXPECT_PRED2(Says, Search({log.archive}), "3: ");
  log.StartFromTables({1, 20s}, 2);  // A crash, and the replay is not archived yet.
  EXPECT_PRED2(Says, Search({log.archive}), "3: ");
  EXPECT_EQ(FindMoment({&log.archive, 1}, {})->point.time, 100s);

  const MemberLog never_returns = LogBeforeRollback(2);
  EXPECT_EQ(Search({never_returns.archive, log.archive}), "3");
  EXPECT_EQ(Search({log.archive, never_returns.archive}), "3");
  EXPECT_EQ(
      FindMoment(std::vector{never_returns.archive, log.archive}, {.revision = 3})->point.time,
      100s);
}

TEST(MomentSearch, AnAbandonedHistoryDoesNotStandInForOneWithoutTables) {
  MemberLog log = LogBeforeRollback();
  log.StartRun({1, 20s}, 2);
  log.Apply({1, 100s});
  EXPECT_PRED2(Says, Search({log.archive}), "the store lacks the tables");
  EXPECT_PRED2(Says, Search({LogBeforeRollback(2).archive, log.archive}), "lacks the tables");
}

TEST(MomentSearch, ATimeInAnAbandonedHistorySelectsThatHistory) {
  MemberLog log = LogBeforeRollback();
  log.StartFromTables({1, 20s}, 2);
  MemberLog was_away(2, {1, 20s}, 2);
  for (const StampTime time : {100s, 110s, 120s, 130s, 140s}) {
    log.Apply({1, time});
    was_away.Apply({1, time});
  }
  for (const auto& archives : {std::vector{log.archive}, {was_away.archive, log.archive}}) {
    EXPECT_EQ(Search(archives, At(25s)), "2");
    EXPECT_EQ(Search(archives, At(45s)), "4");
    EXPECT_PRED2(Says, Search(archives, At(70s)),
                 "gap of the history: choose 1970-01-01T00:00:50.000Z (revision 5) or "
                 "1970-01-01T00:01:40.000Z (revision 3)");
    EXPECT_EQ(Search(archives, At(105s)), "3");
  }
  EXPECT_PRED2(Says, Search({was_away.archive, LogBeforeRollback().archive}, At(70s)), "ends at");
}

TEST(MomentSearch, NoticesDisksThatGoBackAcrossAStepOfTheClock) {
  MemberLog log = LogBeforeRollback();
  log.Apply({2, 60s});
  log.StartFromTables({1, 20s}, 2);
  log.Apply({1, 100s});
  EXPECT_PRED2(Says, Search({log.archive}), "3: ");
  EXPECT_EQ(Search({log.archive}, At(45s)), "4");
  EXPECT_PRED2(Says, Search({log.archive}, At(70s)), "gap of the history");
}

TEST(MomentSearch, ATimeThatTwoHistoriesHaveIsRefused) {
  MemberLog log = LogBeforeRollback();
  log.StartFromTables({1, 20s}, 2);
  log.Apply({1, 22s});  // The clock has gone back with the disks.
  EXPECT_PRED2(Says, Search({log.archive}), "3: ");
  log.Apply({1, 38s});
  for (const StampTime time : {25s, 35s}) {
    EXPECT_PRED2(Says, Search({log.archive}, At(time)), "the disks and the clock went back");
  }
  EXPECT_EQ(Search({log.archive}, At(21s)), "2");
}

// A cluster whose member crashes, and whose disks go back to random earlier states.
class ForkingCluster {
 public:
  explicit ForkingCluster(std::uint64_t seed) : random_(seed) {}

  void Step() {
    if (random_.OneIn(3)) {
      const bool goes_back = random_.OneIn(2);
      if (goes_back) {
        history_ = snapshots_[random_.Below(snapshots_.size())];
        flushed_ = 1;
        is_followed_by_rollback[entry_times.back()] = true;
      }
      do {
        Restart();
      } while (random_.OneIn(3));
    }
    Replay(history_.size());
    entry_times.push_back(entry_times.back() + 10s);
    history_.push_back(entry_times.back());
    log.Apply({1, history_.back()});
    snapshots_.push_back(history_);
  }

  void Restart() {
    flushed_ += random_.Below(history_.size() - flushed_ + 1);
    log.StartFromTables({1, history_[flushed_ - 1]}, flushed_);
    Replay(flushed_ + random_.Below(history_.size() - flushed_ + 1));
  }

  MemberLog log{1, {1, 10s}, 1};
  std::vector<StampTime> entry_times{10s};  // Of the entries of all histories.
  std::map<StampTime, bool> is_followed_by_rollback;

 private:
  void Replay(std::size_t entries) {
    while (log.state.index.value < entries) {
      log.Apply({1, history_[log.state.index.value]});
    }
  }

  Random random_;
  std::vector<StampTime> history_{10s};  // The time of each entry.
  std::vector<std::vector<StampTime>> snapshots_{history_};
  std::size_t flushed_ = 1;
};

TEST(MomentSearch, EveryTimeGivesItsOwnStateAcrossCrashesAndRollbacks) {
  const std::shared_ptr<Scheduler> scheduler = MakeThreadScheduler(1);
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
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
}  // namespace firn::cli::moment_search_test
