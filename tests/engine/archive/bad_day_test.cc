// SPDX-License-Identifier: Apache-2.0
//
// A model test with the faults of a bad day: a store that throttles, denies, loses and damages, bad
// bytes on the local disk, power losses, clocks that jump, replaced machines that return, scripts
// on older snapshots, and mistyped URLs.
//
// - Every restore equals the model at its moment, or fails.
// - Whenever the status is healthy, a restore gives the current state. Harm to the store may go
//   unnoticed until the next proof.
// - The database opens, and keeps what SyncArchive has confirmed.
// - Once a fault ends, the archive recovers without help.
#include <algorithm>
#include <array>
#include <chrono>
#include <iostream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "archive/format/log_piece.h"
#include "base/text/timestamp.h"
#include "engine/archive/archive_testing.h"
#include "engine/archive/timeline_testing.h"
#include "engine/archive/variants_testing.h"
#include "engine/run_testing.h"

namespace firn::archive_testing::bad_day {

using Counts = std::map<std::string, int>;

constexpr std::uint64_t kKeys = 80;
constexpr std::chrono::seconds kLongRetention = 48h;
constexpr std::array kFolders = {"", "", "log/", "manifest/", "tables/"};

bool IsOver() { return ::testing::Test::HasFailure(); }

class BadDay {
 public:
  BadDay(std::uint64_t seed, Counts& counts)
      : random_(seed), machine_(seed, seed % 3 == 0 ? 4 : 1), counts_(counts) {
    Configure(machine_, {.has_limit = seed % 2 == 1, .has_key = seed % 4 >= 2});
    machine_.options.wal = seed % 7 != 0;
    machine_.setup.options.retention = seed % 5 < 2 ? 20s : kLongRetention;
    machine_.setup.options.backlog_bytes_max = seed % 3 == 1 ? 16 << 10 : 1 << 20;
  }

  void Run(int episodes) {
    ASSERT_ARCHIVE_OK(machine_.Open());
    for (int count = 0; count < 15; ++count) {
      Write();
    }
    CheckRecovery();
    for (; episodes > 0 && !IsOver(); --episodes) {
      Episode();
    }
    EXPECT_FALSE(IsOver()) << "what happened:" << diary_;
  }

 private:
  FaultyObjectStore& store() const { return *machine_.store; }
  bool has_limit() const { return machine_.setup.options.local_bytes_max > 0; }
  bool is_calm() const { return refusals_.empty() && !harmed_at_; }
  std::uint64_t Sequence() const { return machine_.database.TakeSnapshot().sequence(); }

  void Note(const std::string& event, const std::string& detail = "") {
    ++counts_[event];
    diary_ += "\n  " + text::Timestamp(machine_.Now().time_since_epoch()) + " at " +
              std::to_string(timeline_.state(timeline_.newest()).sequence) + ": " + event + " " +
              detail;
  }

  void Tick(bool follows_jump = false) {
    machine_.scheduler->Advance(1ms);
    timeline_.AddInstant(machine_.Now(), follows_jump);
    machine_.scheduler->Advance(1ms);
  }

  void Episode() {
    switch (random_.Below(10)) {
      case 0: ReplaceMachine(); break;
      case 1:
      case 2: DamageLocalCopies(); break;
      case 3: MistypeUrl(); break;
      case 4: RunScriptOnSnapshot(); break;
      default:
        for (int faults = random_.OneIn(3) ? 2 : 1; faults > 0; --faults) {
          BeginFault();
          Work(random_.Below(12));
        }
    }
    Work(random_.Below(8));
    if (!IsOver()) {
      EndFaults();
      CheckRecovery();
    }
  }

  void Work(std::uint64_t steps) {
    for (; steps > 0 && !IsOver(); --steps) {
      const std::uint64_t choice = random_.Below(100);
      if (choice < 40) {
        Write();
      } else if (choice < 60) {
        machine_.Run(random_.OneIn(4) ? kNoticedWithin
                                      : 1ms + std::chrono::milliseconds(random_.Below(2500)),
                     500ms);
        CheckHealth();
      } else if (choice < 70) {
        Sync();
      } else if (choice < 75) {
        Read();
      } else if (choice < 78) {
        Compact();
      } else if (choice < 80) {
        RunShortJobs();
      } else if (choice < 89) {
        Restart();
      } else {
        CheckRestores();
      }
      Tick();
    }
  }

  void Write() {
    Content hashes = timeline_.hashes();
    const auto value_for = [&](const std::string& key) {
      const std::size_t bytes = random_.OneIn(3) ? 3'000 : 400;
      std::string value = NoiseOf(random_.Next(), bytes);
      hashes[key] = HashOf(value);
      return value;
    };
    const std::uint64_t first = random_.Below(kKeys);
    if (random_.OneIn(25)) {
      Note("bulk load");
      BulkLoad load = machine_.database.BeginBulkLoad().value();
      const std::uint64_t begun = Sequence();
      ASSERT_ARCHIVE_OK(load.Put(KeyOf(first), value_for(KeyOf(first))));
      ASSERT_ARCHIVE_OK(load.Finish());
      if (begun < Sequence()) {
        timeline_.AddState(begun, timeline_.hashes());
      }
    } else {
      WriteBatch batch;
      batch.Delete(KeyOf(first));
      hashes.erase(KeyOf(first));
      for (int count = 0; count < 5; ++count) {
        const std::string key = KeyOf(random_.Below(kKeys));
        batch.Put(key, value_for(key));
      }
      ASSERT_ARCHIVE_OK(machine_.database.Write(batch));
    }
    timeline_.AddState(Sequence(), std::move(hashes));
    Tick();
  }

  void Confirm() {
    confirmed_ = archived_ = timeline_.newest();
    if (is_calm()) {
      timeline_.AddMark();
    }
  }

  void Sync() {
    if (const Result<void> synced = machine_.database.SyncArchive(5s); !synced) {
      EXPECT_FALSE(is_calm()) << "a sync fails without a fault: " << synced.error().Describe();
      return Note("failed sync", synced.error().Describe());
    }
    Note("sync");
    Confirm();
    if (!MayOverlookHarm()) {
      ExpectRestoresCurrentState("SyncArchive has succeeded");
    }
  }

  // Only a fault of the store excuses a failure, and only if tables are cold.
  void ExpectExcused(const Error& error) const {
    EXPECT_TRUE(has_limit() && !is_calm() && error.code == ErrorCode::kUnavailable)
        << "the database cannot read its data: " << error.Describe();
  }

  void Read() {
    const Result<Content> content = ContentOf(machine_.database);
    if (!content) {
      return ExpectExcused(content.error());
    }
    EXPECT_TRUE(HashesOf(*content) == timeline_.hashes())
        << "the database has " << timeline_.Describe(HashesOf(*content));
  }

  void Compact() {
    Note("compaction");
    if (const auto compacted = machine_.database.CompactRange(); !compacted) {
      ExpectExcused(compacted.error());
    }
  }

  void Restart() {
    // A directory that is behind catches up, if the store lets it.
    std::size_t oldest = is_calm() ? archived_ : confirmed_;
    const std::uint64_t kind = random_.Below(3);
    if (kind == 0) {
      Note("clean restart");
      oldest = timeline_.newest();
      const Result<void> closed = machine_.Close();
      EXPECT_TRUE(closed || !is_calm()) << closed.error().Describe();
      archived_ = closed ? oldest : archived_;
    } else if (kind == 1) {
      Note("kill");
      oldest = machine_.options.wal ? timeline_.newest() : oldest;
      Crash([this] { return machine_.memory->CloneAfterKill(); });
    } else {
      Note("power loss");
      Crash([this] { return machine_.memory->CloneAfterPowerLoss(random_); });
      machine_.scheduler->manual_clock().Reboot();
    }
    Open(oldest);
  }

  void RunShortJobs() {
    Note("short jobs");
    const bool syncs = random_.OneIn(2);
    for (int count = 0; count < 4 && !IsOver(); ++count) {
      Write();
      syncs ? Sync() : machine_.Run(1s);
      Restart();
    }
  }

  // One start archives to an empty store. The next one has the right URL again.
  void MistypeUrl() {
    ASSERT_ARCHIVE_OK(machine_.Close());
    const auto own = std::exchange(machine_.store, std::make_shared<FaultyObjectStore>());
    if (OpenWatched(machine_, {.url = "/typo"})) {
      Note("mistyped URL");
      ASSERT_TRUE(timeline_.Recover(Sequence(), timeline_.newest()));
      Tick();
      Write();
      ASSERT_ARCHIVE_OK(machine_.Close());
    }
    machine_.store = own;
    Open(timeline_.newest());
  }

  void Crash(const DiskAfterCrash& disk) {
    const std::chrono::nanoseconds start = machine_.scheduler->clock().Now();
    CrashAtStep(machine_, random_.OneIn(2) ? 0 : random_.Below(100), kNoticedWithin, disk);
    if (harmed_at_) {  // The machine was down for some of that time.
      *harmed_at_ += machine_.scheduler->clock().Now() - start;
    }
    for (const std::uint64_t refusal : refusals_) {
      Refuse(store(), refusal);
    }
  }

  void Open(std::size_t oldest) {
    Tick();
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_TRUE(timeline_.Recover(Sequence(), oldest))
        << "confirmed writes are lost: the database opens at sequence " << Sequence()
        << ", and not at " << timeline_.state(oldest).sequence << " or later";
    Tick();
  }

  // Makes the store refuse the requests that `seed` selects, and describes them.
  static std::string Refuse(FaultyObjectStore& objects, std::uint64_t seed) {
    constexpr std::array kRequests = {"puts", "gets", "lists", "deletes"};
    Random random(seed);
    const std::uint64_t request = random.Below(kRequests.size());
    const std::string folder = kFolders[random.Below(kFolders.size())];
    switch (random.Below(8)) {
      case 0: objects.SetUnreachable(true); return "all";
      case 1: objects.SetFaultRates({.fail = 10, .lose_answer = 10, .delay = 10}); return "some";
      case 2: objects.DenyUnconditionalPuts(); return "unconditional puts";
      case 3:
      case 4:
        objects.Throttle(static_cast<StoreRequest>(request), 1 + random.Below(8), folder);
        return std::string("a few ") + kRequests[request] + " " + folder;
      default:
        objects.Deny(static_cast<StoreRequest>(request), folder);
        return std::string("all ") + kRequests[request] + " " + folder;
    }
  }

  void BeginFault() {
    const std::uint64_t choice = random_.Below(5);
    if (choice < 2) {
      refusals_.push_back(random_.Next());
      Note("refusal", Refuse(store(), refusals_.back()));
    } else if (choice < 4) {
      HarmObjects();
    } else {
      constexpr std::array<std::chrono::milliseconds, 5> kErrors = {-10min, -3s, 3s, 10min, 8760h};
      SetClockError(kErrors[random_.Below(kErrors.size())]);
    }
  }

  void SetClockError(std::chrono::milliseconds error) {
    Tick();
    machine_.scheduler->SetWallClockError(clock_error_ = error);
    has_clock_jumped_ = true;
    Note("clock jump");
    Tick(/*follows_jump=*/true);
  }

  void HarmObjects() {
    const std::string folder = kFolders[random_.Below(kFolders.size())];
    std::vector<ObjectInfo> objects = store().Objects(folder);
    if (objects.empty()) {
      return;
    }
    if (folder != "manifest/") {
      std::ranges::reverse(objects);  // The newest matter most.
    }
    const ObjectInfo& object =
        objects[random_.Below(random_.OneIn(4) ? objects.size() : std::min(objects.size(), 4UL))];
    const std::string end = NewestPiece();
    const std::uint64_t way = random_.Below(6);
    if (way < 2) {
      Note("lost folder", folder);
      store().DropAll(folder);
    } else if (way < 4 || object.bytes == 0) {
      Note("lost object", object.name);
      store().Drop(object.name);
    } else if (way == 4) {
      Note("damaged object", object.name);
      store().Damage(object.name, random_.Next());
    } else {
      Note("truncated object", object.name);
      store().Truncate(object.name, random_.Below(object.bytes));
    }
    has_lost_its_end_ |= NewestPiece() != end;
    harmed_at_ = machine_.scheduler->clock().Now();
    whole_from_ = timeline_.instants().size();
  }

  std::string NewestPiece() const {
    const std::vector<ObjectInfo> log = store().Objects("log/");
    return log.empty() ? "" : log.back().name;
  }

  // Only files of which the archive has an intact copy.
  void DamageLocalCopies() {
    Read();  // Fills the cache.
    machine_.scheduler->RunUntilIdle();
    for (const std::string& name : LocalCopiesOf(machine_)) {
      if (random_.OneIn(2)) {
        Note(ParseTableName(name) ? "damaged table" : "damaged cache", name);
        FlipLocalBit(machine_, name, random_.Next());
      }
    }
    random_.OneIn(2) ? Compact() : Read();
    Work(random_.Below(4));
    if (!IsOver()) {
      // Finds what no read has met. Otherwise a later episode could harm the only intact copy.
      static_cast<void>(machine_.database.Verify());
      machine_.Run(3s);
      ASSERT_ARCHIVE_OK(machine_.database.Verify());
    }
  }

  // Another machine continues the archive. Then the old one boots.
  void ReplaceMachine() {
    Write();
    Note("lost machine");
    std::shared_ptr<MemoryFileSystem> old_disk;
    Crash([&] {
      old_disk = machine_.memory->CloneAfterPowerLoss(random_);
      return std::make_shared<MemoryFileSystem>();
    });
    Open(archived_);
    if (IsOver()) {
      return;
    }
    Write();
    Sync();
    TestArchive old = machine_.Beside(old_disk);
    ExpectStale(old);
  }

  // The script uses the sequences of a confirmed write that the snapshot lacks.
  void RunScriptOnSnapshot() {
    TestArchive old = machine_.Beside(machine_.memory->CloneAfterPowerLoss(random_));
    Write();
    Sync();
    const Result<void> opened =
        random_.OneIn(2) ? old.OpenWithoutArchive() : old.OpenWithoutArchiveOrNote();
    if (!opened) {
      EXPECT_TRUE(has_limit()) << opened.error().Describe();
      return;
    }
    Note("script on a snapshot");
    for (std::uint64_t count = 1 + random_.Below(20); count > 0; --count) {
      ASSERT_ARCHIVE_OK(old.database.Put("script", "write"));
    }
    ASSERT_ARCHIVE_OK(old.Close());
    ExpectStale(old);
  }

  void ExpectStale(TestArchive& old) {
    const bool is_blind = random_.OneIn(2);
    Note("stale directory", is_blind ? "during an outage" : "");
    store().SetUnreachable(is_blind);
    const Result<void> opened = old.Open();
    store().SetUnreachable(false);
    EXPECT_EQ(opened.has_value(), is_blind) << "a stale directory opens exactly if it cannot know";
    if (opened) {
      ASSERT_ARCHIVE_OK(old.database.Put("stale", "write"));
      EXPECT_FALSE(old.database.SyncArchive(1min)) << "a stale directory takes the archive back";
    }
  }

  void EndFaults() {
    Note("calm");
    refusals_.clear();
    store().ClearFaults();
    store().ApplyDelayed();
    // A cold table has no other copy.
    if (harmed_at_ && (has_limit() || random_.OneIn(3))) {
      Note("objects that return");
      store().BringBack();
    }
    if (clock_error_ != 0ms) {
      SetClockError(0ms);
    }
  }

  void CheckRecovery() {
    machine_.Run(kNoticedWithin, 1s);
    ASSERT_ARCHIVE_OK(AwaitHealth(machine_));
    harmed_at_.reset();
    CheckHealth();
    Read();
    EXPECT_EQ(machine_.database.GetStatistics().damaged_tables, 0U);
    if (!IsOver()) {
      CheckNewMoment();
      CheckRestores();
    }
  }

  // A restore that always refuses would pass the other checks.
  void CheckNewMoment() {
    Tick();
    const Content hashes = timeline_.hashes();
    const Moment moment = has_clock_jumped_ || random_.OneIn(2)
                              ? Moment{.sequence = Sequence()}
                              : Moment{.time = timeline_.instants().back().time};
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    Confirm();
    const Timeline::Instant instant = timeline_.instants().back();
    // Harm may have hit an object that records a jump, which every restore by time needs.
    const bool is_provable = instant.is_logged && !timeline_.IsTimeRepeated() && whole_from_ == 0;
    Write();
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    Confirm();
    const Result<Content> restored = Restore(moment, store().Clone());
    ASSERT_ARCHIVE_OK(restored);
    EXPECT_TRUE(*restored == hashes) << "a new moment restores " << timeline_.Describe(*restored);
    if (has_clock_jumped_ && is_provable) {
      const Result<Content> by_time =
          machine_.Restore({.time = instant.time}, RestoredTables::kDownloaded, store().Clone());
      ASSERT_ARCHIVE_OK(by_time);
      EXPECT_TRUE(HashesOf(*by_time) == hashes) << "a time after a jump restores another state";
    }
  }

  bool MayOverlookHarm() const {
    return harmed_at_ && machine_.scheduler->clock().Now() < *harmed_at_ + kNoticedWithin;
  }

  void CheckHealth() {
    if (IsHealthy(machine_.Status()) && !MayOverlookHarm()) {
      Note("healthy");
      archived_ = timeline_.newest();
      ExpectRestoresCurrentState("the status is healthy");
    }
  }

  void ExpectRestoresCurrentState(const std::string& promise) {
    has_lost_its_end_ = false;
    const Result<Content> restored = Restore({}, store().Clone());
    ASSERT_TRUE(restored) << promise << ", but a restore fails: " << restored.error().Describe();
    EXPECT_TRUE(*restored == timeline_.hashes())
        << promise << ", but a restore gives " << timeline_.Describe(*restored);
  }

  Result<Content> Restore(const Moment& moment, std::shared_ptr<FaultyObjectStore> from) {
    const auto tables = random_.OneIn(3) ? RestoredTables::kCold : RestoredTables::kDownloaded;
    Result<Content> content = machine_.Restore(moment, tables, std::move(from));
    ++counts_[content ? "restore" : "refused restore"];
    return content ? HashesOf(*std::move(content)) : content;
  }

  // A clean close answers for all later times, until the next open has reached the store.
  bool IsStateOfLastClose(const Content& hashes, ArchiveTime time) const {
    ArchiveStore archive(machine_.wrap_store(store().Clone()));
    const Result<PieceHeader> last = ReadPieceHeader(archive, FindLogEnd(archive, 1).value() - 1);
    return !is_calm() && last && last->is_closed && MillisecondOf(last->last.time) <= time &&
           timeline_.HadAtSequence(hashes, last->last.sequence.value);
  }

  // Nothing excuses another state for an instant that the archive has.
  bool IsStateAtInstant(const Content& hashes, std::size_t index) const {
    const Timeline::Instant& instant = timeline_.instants()[index];
    const bool is_whole = index >= whole_from_;
    if (instant.is_logged && is_whole && machine_.setup.options.retention == kLongRetention) {
      return hashes == timeline_.state(instant.state).hashes;
    }
    return timeline_.HadAtTimeOf(hashes, index, is_whole && instant.state < archived_) ||
           IsStateOfLastClose(hashes, instant.time);
  }

  void CheckRestores() {
    const auto from = store().Clone(random_.Next());
    if (random_.OneIn(3)) {
      Refuse(*from, random_.Next());
    }
    const std::size_t count = timeline_.instants().size();
    const std::size_t index = count - 1 - random_.Below(std::min(count, 50UL));
    const Timeline::Instant instant = timeline_.instants()[index];
    const std::uint64_t sequence = timeline_.state(instant.state).sequence;
    if (const Result<Content> restored = Restore({.time = instant.time}, from)) {
      EXPECT_TRUE(IsStateAtInstant(*restored, index))
          << "a restore of " << text::Timestamp(instant.time.time_since_epoch()) << " (sequence "
          << sequence << ") gives " << timeline_.Describe(*restored);
    }
    if (const Result<Content> restored = Restore({.sequence = sequence}, from)) {
      EXPECT_TRUE(timeline_.HadAtSequence(*restored, sequence))
          << "a restore of sequence " << sequence << " gives " << timeline_.Describe(*restored);
    }
    if (const Result<Content> restored = Restore({}, from)) {
      EXPECT_TRUE(timeline_.Find(*restored) >= (has_lost_its_end_ ? 0 : archived_))
          << "a restore of the newest state gives " << timeline_.Describe(*restored);
    }
  }

  Random random_;
  TestArchive machine_;
  Counts& counts_;
  Timeline timeline_;
  std::string diary_;
  std::size_t confirmed_ = 0;   // The newest state for which SyncArchive has succeeded.
  std::size_t archived_ = 0;    // Likewise, or for which Close or the status has vouched.
  std::size_t whole_from_ = 0;  // The first instant after all harm to the store.
  std::vector<std::uint64_t> refusals_;
  std::optional<std::chrono::nanoseconds> harmed_at_;
  bool has_lost_its_end_ = false;  // No reader can tell that from an archive that ends earlier.
  std::chrono::milliseconds clock_error_{0};
  bool has_clock_jumped_ = false;
};

Counts RunSeeds(std::uint64_t first, std::uint64_t count) {
  Counts counts;
  ForSeeds(first, count, [&counts](std::uint64_t seed) { BadDay(seed, counts).Run(6); });
  return counts;
}

TEST(ArchiveOnABadDay, RestoresEqualTheModelOrFail) { EXPECT_GT(RunSeeds(1, 24)["restore"], 0); }

TEST(ArchiveOnABadDay, ManySeedsMeetEveryFault) {
  Counts counts = RunSeeds(25, 600);
  for (const char* event :
       {"refusal", "lost folder", "lost object", "damaged object", "truncated object",
        "objects that return", "damaged table", "damaged cache", "power loss", "clock jump",
        "stale directory", "script on a snapshot", "short jobs", "mistyped URL", "failed sync",
        "healthy", "restore", "refused restore"}) {
    std::cout << event << ": " << counts[event] << "\n";
    EXPECT_GT(counts[event], 100) << event;
  }
}

TEST(ArchiveOnABadDay, Soak) {
  Counts counts;
  Soak(10'000, [&counts](std::uint64_t seed) { BadDay(seed, counts).Run(20); });
}

}  // namespace firn::archive_testing::bad_day
