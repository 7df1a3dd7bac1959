// SPDX-License-Identifier: Apache-2.0
//
// Searches handmade logs, because no cluster of this release writes some of them on demand.
#include "cli/archive/moment_search.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "archive/frames.h"
#include "archive/stores/testing/faulty_object_store.h"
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

  void StartFromTables(Stamp stamp, std::uint64_t entry) {
    state.index = {entry};
    manifest_.epoch = header_.run = header_.number + 1;
    Reopen(stamp);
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

}  // namespace
}  // namespace firn::cli::moment_search_test
