// SPDX-License-Identifier: Apache-2.0
//
// A model test of a database that many processes open in turn: jobs that live for a second, exits
// without a close, deployments that overlap, and starts with another URL. Meanwhile the store has
// outages, and loses or damages objects while no process runs. Unlike in bad_day_test.cc, the
// database is several times as large as what one proof reads.
//
// - The proofs keep their hourly budget, and read every table in the end (downloads_testing.h).
//   Under a local limit, cold reads also count as reading a table.
// - A healthy status means that a restore gives the current state. Only harm of which no process
//   has found any part excuses it, and that harm is repaired in the end.
// - The database always opens with its own archive, and a replacement always takes over.
// - No confirmed write is lost.
#include <array>
#include <chrono>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/archive/archive_testing.h"
#include "engine/archive/downloads_testing.h"
#include "engine/archive/timeline_testing.h"
#include "engine/archive/variants_testing.h"
#include "engine/archive/watched_store_testing.h"
#include "engine/run_testing.h"

namespace firn::archive_testing::deployment {

using Counts = std::map<std::string, int>;

constexpr std::uint64_t kKeys = 100;
constexpr std::uint64_t kBudget = 24 << 10;
constexpr std::chrono::milliseconds kHour = kProofInterval;

enum class Exit : std::uint8_t { kClose, kKill, kPowerLoss };

// How a program uses the database. All jobs of a series have the same habit, because one
// well-behaved process among them would hide what the others leave undone.
struct Habit {
  bool lets_proof_run() const { return syncs || lifetime > 0s || exit == Exit::kClose; }

  bool syncs = true;
  std::chrono::milliseconds lifetime{0};
  Exit exit = Exit::kClose;
};

enum class Harm : std::uint8_t {
  kNone,
  kHidden,  // The status may be healthy although a restore fails.
  kFound,   // A process has reported a part of it. Downloads are unlimited until the repair ends.
};

bool IsOver() { return ::testing::Test::HasFailure(); }

class Deployments {
 public:
  Deployments(std::uint64_t seed, Counts& counts)
      : random_(seed), counts_(counts), machine_(seed, seed % 3 == 0 ? 4 : 1) {
    Configure(machine_, {.has_limit = seed % 2 == 1, .has_key = seed % 4 >= 2});
    machine_.options.wal = seed % 7 != 0;
    // The audit could not tell the cold reads of a background compaction from those of a proof.
    machine_.options.auto_compaction = !has_limit();
    machine_.setup.options.retention = seed % 5 < 2 ? 60s : 48h;
    machine_.setup.pace.read_back_bytes = kBudget;
    machine_.setup.notify = [this](const ArchiveNotice& notice) { OnNotice(notice); };
  }

  void Run(int episodes) {
    Open();
    for (std::uint64_t key = 0; key < kKeys && !IsOver(); ++key) {
      Write(key, NoiseOf(key, key % 2 == 0 ? 400 : 3'000));
    }
    Settle();
    for (; episodes > 0 && !IsOver(); --episodes) {
      Episode();
    }
    AwaitRepair();
    EXPECT_FALSE(IsOver()) << "what happened:" << diary_;
  }

 private:
  FaultyObjectStore& store() const { return *machine_.store; }
  bool has_limit() const { return machine_.setup.options.local_bytes_max > 0; }
  // A cold table has no other copy from which the writer could repair it.
  bool may_fail() const { return has_outage_ || (has_limit() && harm_ != Harm::kNone); }
  std::chrono::nanoseconds Now() const { return machine_.scheduler->clock().Now(); }
  std::uint64_t Sequence() const { return machine_.database.TakeSnapshot().sequence(); }

  void Note(const std::string& event, const std::string& detail = "") {
    ++counts_[event];
    diary_ += "\n  " + std::to_string(Now() / 1ms) + " ms: " + event + " " + detail;
  }

  void OnNotice(const ArchiveNotice& notice) {
    if (!is_alive_) {
      return;
    }
    Note("notice", notice.text);
    if (harm_ == Harm::kHidden && notice.text.find("cannot be restored") != std::string::npos) {
      Note("found harm");
      harm_ = Harm::kFound;
    }
  }

  void OnDownload(std::string_view object, std::uint64_t bytes) {
    if (is_alive_ && object.starts_with(kTablesPrefix)) {
      audit_.NoteRead(std::string(object), bytes);
      audit_.Charge(Now(), is_metered_ && harm_ == Harm::kNone ? bytes : 0);
    }
  }

  StoreWatch Watch() {
    return {.url = spelling_,
            .after_get = [this](auto object, auto bytes) { OnDownload(object, bytes); }};
  }

  void Episode() {
    switch (random_.Below(10)) {
      case 0: RunHourlyJobs(); break;
      case 1: RunService(); break;
      case 2:
      case 3: HarmObjects(); break;
      case 4:
      case 5: StartElsewhere(); break;
      case 6: Deploy(); break;
      case 7: Respell(); break;
      default: RunJobs(12);
    }
    RunJobs(random_.Below(4));
  }

  // The steps of one process.

  void Open() {
    is_alive_ = true;
    Note("open");
    const Result<void> opened = OpenWatched(machine_, Watch());
    ASSERT_TRUE(opened) << "the database is locked out of its own archive: "
                        << opened.error().Describe();
    CheckRecoveredState();
  }

  void CheckRecoveredState() {
    ASSERT_TRUE(timeline_.Recover(Sequence(), confirmed_))
        << "confirmed writes are lost: the database opens at sequence " << Sequence()
        << ", and not at " << timeline_.state(confirmed_).sequence << " or later";
  }

  void Write(std::uint64_t key, const std::string& value) {
    ASSERT_ARCHIVE_OK(machine_.database.Put(KeyOf(key), value));
    Content hashes = timeline_.hashes();
    hashes[KeyOf(key)] = HashOf(value);
    timeline_.AddState(Sequence(), std::move(hashes));
  }

  // The timeline recognizes a state by its sequence. Without a WAL, several crashed jobs may have
  // used one sequence, and the archive may return the write of any. So they all write the same.
  void WriteSmallValue() {
    const std::uint64_t noise = machine_.options.wal ? random_.Next() : Sequence();
    Write(kKeys + noise % 10, NoiseOf(noise, 20));
  }

  Result<void> Sync() {
    FIRN_TRY(machine_.database.SyncArchive(may_fail() ? 3s : 60s));
    confirmed_ = timeline_.newest();
    return {};
  }

  void End(Exit exit) {
    if (exit == Exit::kClose) {
      const Result<void> closed = machine_.Close();
      Note("close", closed ? "" : closed.error().Describe());
      EXPECT_TRUE(closed || has_outage_ || harm_ != Harm::kNone) << "Close fails without a fault";
      confirmed_ = timeline_.newest();
      return;
    }
    CrashAtStep(machine_, random_.OneIn(2) ? 0 : random_.Below(60), 250ms, [&] {
      is_alive_ = false;
      return exit == Exit::kKill ? machine_.memory->CloneAfterKill()
                                 : machine_.memory->CloneAfterPowerLoss(random_);
    });
    Note(exit == Exit::kKill ? "exit without a close" : "power loss");
    // The tails of cold tables are not synced, so the next processes may download them again.
    is_metered_ &= exit == Exit::kKill || !has_limit();
  }

  // The checks.

  Result<void> RestoreCurrentState() {
    FIRN_TRY_ASSIGN(const Content content,
                    machine_.Restore({}, RestoredTables::kDownloaded, store().Clone()));
    const Content hashes = HashesOf(content);
    return hashes == timeline_.hashes()
               ? Result<void>()
               : Error{ErrorCode::kCorruption, "it gives " + timeline_.Describe(hashes)};
  }

  // Call when the writer says that the archive has everything.
  void CheckPromise() {
    if (harm_ == Harm::kHidden) {
      return;
    }
    const Result<void> restored = RestoreCurrentState();
    ASSERT_TRUE(restored) << "the archive is healthy"
                          << (harm_ == Harm::kFound ? " after a repair" : "")
                          << ", but a restore fails: " << restored.error().Describe();
    Note(harm_ == Harm::kFound ? "repair" : "restore");
    harm_ = Harm::kNone;
  }

  void CheckDownloads(bool could_prove) {
    ArchiveStore archive(machine_.wrap_store(store().Clone()));
    if (const auto newest = ReadNewestManifest(archive).value_or(std::nullopt);
        newest && newest->base) {
      audit_.SetNeeded(newest->base->files);
    }
    audit_.CheckBudget(Now());
    if (could_prove && !may_fail()) {
      audit_.CheckCoverage(Now());
    }
  }

  // Ends a process that may download what it likes. Both copies must have the current state.
  void Settle() {
    if (IsOver()) {
      return;
    }
    is_metered_ = false;
    ASSERT_ARCHIVE_OK(Sync());
    CheckPromise();
    const Result<Content> content = ContentOf(machine_.database);
    ASSERT_ARCHIVE_OK(content);
    EXPECT_TRUE(HashesOf(*content) == timeline_.hashes())
        << "the database has " << timeline_.Describe(HashesOf(*content));
    machine_.Run(4s, 1s);
    End(Exit::kClose);
    CheckDownloads(/*could_prove=*/true);
    is_metered_ = true;
  }

  // Jobs.

  Habit SomeHabit() {
    return {.syncs = random_.OneIn(2),
            .lifetime = random_.OneIn(2) ? 1s : 0s,
            .exit = random_.OneIn(2) ? Exit::kClose : static_cast<Exit>(random_.Below(3))};
  }

  void RunJob(const Habit& habit) {
    Open();
    if (IsOver()) {
      return;
    }
    WriteSmallValue();
    if (habit.syncs) {
      const Result<void> synced = Sync();
      Note("sync", synced ? "" : synced.error().Describe());
      EXPECT_TRUE(synced || may_fail()) << "a sync fails without a fault";
      if (synced && (harm_ == Harm::kFound || random_.OneIn(8))) {
        CheckPromise();
      }
    }
    if (habit.lifetime > 0s) {
      machine_.Run(habit.lifetime, 1s);
      if (harm_ == Harm::kFound && IsHealthy(machine_.Status())) {
        CheckPromise();
      }
    }
    End(habit.exit);
    if (has_outage_ || habit.exit != Exit::kClose) {
      audit_.NoteInterruption(Now());
    }
    CheckDownloads(habit.lets_proof_run());
  }

  void BeginOutage() {
    has_outage_ = true;
    const std::uint64_t kind = random_.Below(6);
    Note("outage", std::to_string(kind));
    if (kind < 4) {
      store().Deny(static_cast<StoreRequest>(kind), random_.OneIn(2) ? "tables/" : "");
    } else if (kind == 4) {
      store().SetFaultRates({.fail = 5, .lose_answer = 5, .delay = 5});
    } else {
      store().SetUnreachable(true);
    }
  }

  void RunJobs(std::uint64_t count) {
    const Habit habit = SomeHabit();
    for (; count > 0 && !IsOver(); --count) {
      if (random_.OneIn(6)) {
        BeginOutage();
      }
      RunJob(habit);
      has_outage_ = false;
      store().ClearFaults();
      store().ApplyDelayed();
      machine_.scheduler->Advance(random_.OneIn(12) ? kHour : kHour / 60);
    }
  }

  // Runs long enough for the proofs to read everything, or until a repair has ended.
  void RunHourlyJobs() {
    Note("hourly jobs");
    Habit habit = SomeHabit();
    habit.syncs |= !habit.lets_proof_run();
    const bool was_harmed = harm_ != Harm::kNone;
    for (auto hours = audit_.HoursToReadAll() + 1; hours > 0 && !IsOver(); --hours) {
      machine_.scheduler->Advance(kHour);
      RunJob(habit);
      if (was_harmed && harm_ != Harm::kHidden) {
        return;
      }
    }
  }

  // A process that lives longer, and replaces tables.
  void RunService() {
    Note("service");
    Open();
    for (auto writes = random_.Below(30); writes > 0 && !IsOver(); --writes) {
      const std::uint64_t noise = random_.Next();
      Write(random_.Below(kKeys), NoiseOf(noise, noise % 2 == 0 ? 400 : 3'000));
      machine_.Run(2s, 1s);
      CheckDownloads(/*could_prove=*/true);
    }
    if (!IsOver()) {
      is_metered_ = false;
      EXPECT_TRUE(random_.OneIn(2) || machine_.database.CompactRange());
      Settle();
    }
  }

  // Harm to the store.

  void HarmObjects() {
    constexpr std::array kFolders = {"", "FIRN-", "log/", "manifest/", "tables/", "tables/"};
    const std::string folder = kFolders[random_.Below(kFolders.size())];
    const std::uint64_t one_in = 1 + random_.Below(4);
    const std::uint64_t lost_of_two = random_.Below(3);
    for (const ObjectInfo& object : store().Objects(folder)) {
      if (!random_.OneIn(one_in)) {
        continue;
      }
      const bool is_lost = random_.Below(2) < lost_of_two || object.bytes == 0;
      Note(is_lost ? "lost object" : "damaged object", object.name);
      is_lost ? store().Drop(object.name) : store().Damage(object.name, random_.Next());
      harm_ = Harm::kHidden;
    }
    if (has_limit()) {
      RunJobs(1 + random_.Below(4));
      Note("objects that return");
      store().BringBack();
      AwaitRepair();
    }
  }

  // Short jobs alone must find all harm that matters.
  void AwaitRepair() {
    if (harm_ == Harm::kHidden && !IsOver()) {
      RunHourlyJobs();
    }
    if (IsOver()) {
      return;
    }
    harm_ = harm_ == Harm::kHidden ? Harm::kNone : harm_;
    Open();
    Settle();
  }

  // Changed URLs.

  // The same objects get another URL, as after a move of the bucket.
  void Respell() {
    AwaitRepair();
    spelling_ = spelling_.empty() ? "/moved" : "";
    Note("moved archive");
    audit_.Reset();
    AwaitRepair();
  }

  // One start has a mistyped URL, or that of a second bucket which earlier starts may have used.
  void StartElsewhere() {
    const std::string suffix = "/other" + std::to_string(random_.Below(2));
    std::shared_ptr<FaultyObjectStore>& other = other_stores_[suffix];
    if (other == nullptr) {
      other = std::make_shared<FaultyObjectStore>(random_.Next());
    }
    std::swap(machine_.store, other);
    const Harm harm = std::exchange(harm_, Harm::kNone);
    is_alive_ = true;
    if (const Result<void> opened = OpenWatched(machine_, {.url = suffix})) {
      Note("other URL", suffix);
      CheckRecoveredState();
      WriteSmallValue();
      if (random_.OneIn(2)) {
        ASSERT_ARCHIVE_OK(Sync());
        CheckPromise();
      }
      End(SomeHabit().exit);
      audit_.Reset();
    } else {
      Note("refused URL", opened.error().Describe());
      EXPECT_TRUE(has_limit()) << "a database without cold tables cannot change its URL";
    }
    std::swap(machine_.store, other);
    harm_ = harm;
    if (!IsOver()) {
      RunJob(SomeHabit());
    }
  }

  // Overlapping deployments.

  // A new machine starts with an empty directory, while the old one confirms write after write.
  // Each has its own scheduler, so that the old one can run between two requests of the new one.
  void Deploy() {
    AwaitRepair();
    is_metered_ = false;
    Open();
    if (IsOver()) {
      return;
    }
    ASSERT_ARCHIVE_OK(Sync());
    Note("deployment");
    TestArchive next = machine_.Beside();
    next.scheduler = std::make_shared<SteppedScheduler>(random_.Next());
    next.scheduler->Advance(Now());
    const auto busy_percent = std::make_shared<std::uint64_t>(random_.OneIn(2) ? 70 : 10);
    StoreWatch watch = Watch();
    watch.before_request = [this, busy_percent] {
      if (random_.Below(100) < *busy_percent) {
        WriteSmallValue();
        *busy_percent = Sync() ? *busy_percent : 0;
      }
    };
    Result<void> replaced = OpenWatched(next, watch);
    replaced = replaced ? next.database.SyncArchive(1min) : replaced;
    *busy_percent = 0;
    ASSERT_TRUE(replaced) << "a replacement cannot take over: " << replaced.error().Describe();
    WriteSmallValue();
    EXPECT_FALSE(Sync()) << "the replaced writer still confirms writes";
    EXPECT_FALSE(machine_.Close());
    next.scheduler->Advance(std::max(0ns, Now() - next.scheduler->clock().Now()));
    machine_ = std::move(next);
    other_stores_.clear();  // The new directory has never written to them.
    audit_.Reset();
    CheckRecoveredState();
    Settle();
  }

  Random random_;
  Counts& counts_;
  Timeline timeline_;
  DownloadAudit audit_{kHour, kBudget};
  std::string diary_;
  std::size_t confirmed_ = 0;  // The newest state that SyncArchive or Close has made durable.
  Harm harm_ = Harm::kNone;
  bool has_outage_ = false;
  bool is_alive_ = true;    // A crashed engine runs on for a moment, which must not count.
  bool is_metered_ = true;  // False while the database itself may read cold tables.
  std::string spelling_;    // The end of the archive's current URL.
  std::map<std::string, std::shared_ptr<FaultyObjectStore>> other_stores_;
  TestArchive machine_;  // Its callbacks use the members above until it is destroyed.
};

Counts RunSeeds(std::uint64_t first, std::uint64_t count) {
  Counts counts;
  ForSeeds(first, count, [&counts](std::uint64_t seed) { Deployments(seed, counts).Run(5); });
  return counts;
}

TEST(ArchiveDeployments, ShortProcessesKeepEveryPromise) {
  EXPECT_GT(RunSeeds(1, 4)["restore"], 0);
}

TEST(ArchiveDeployments, ManySeedsMeetEveryStep) {
  Counts counts = RunSeeds(5, 300);
  for (const char* event :
       {"exit without a close", "power loss", "outage", "hourly jobs", "service", "lost object",
        "damaged object", "repair", "moved archive", "other URL", "refused URL", "deployment"}) {
    std::cout << event << ": " << counts[event] << "\n";
    EXPECT_GT(counts[event], 30) << event;
  }
}

TEST(ArchiveDeployments, Soak) {
  Counts counts;
  Soak(10'000, [&counts](std::uint64_t seed) { Deployments(seed, counts).Run(20); });
}

}  // namespace firn::archive_testing::deployment
