// SPDX-License-Identifier: Apache-2.0
//
// A member whose cluster goes back to copies of its disks, on simulated files, time and store.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "engine/archive/archive_testing.h"
#include "replica/archive/member_archive.h"

namespace firn::archive_testing::rewind_test {

// Entry N has revision N. It writes its own time to one key.
using Entries = std::vector<ArchiveTime>;

std::string ValueOf(ArchiveTime entry) { return std::to_string(entry.time_since_epoch().count()); }
Stamp StampOf(const std::string& value) { return {1, std::stoll(value) * 1ms}; }

struct DiskCopy {
  std::shared_ptr<MemoryFileSystem> files;
  Entries log;
};

class Member {
 public:
  explicit Member(std::uint64_t seed = 1) : machine_(seed) {
    machine_.options.wal = false;
    machine_.setup.database_id = 7;
    machine_.setup.is_deferred = true;
    machine_.setup.stamp_of_state = [](const AppliedPoint& applied) {
      return std::optional(StampOf(applied.state));
    };
    AddEntries(1);
    CreateStore();
    before_archive = Copy();
    Start();
  }

  // Only a write applies the log again, as a member without a leader applies nothing.
  ArchiveTime Write(std::uint64_t count = 1) {
    AddEntries(count);
    ApplyLog(*engine_);
    machine_.Run(2s, 1s);
    return log.back();
  }
  void Flush() { machine_.database.Flush().value(); }

  DiskCopy Copy() const { return {machine_.memory->CloneAfterKill(), log}; }
  void GoBack(const DiskCopy& copy) {
    engine_.reset();
    machine_.Crash(copy.files->CloneAfterKill(), machine_.store->Clone());
    log = copy.log;
    SetDenied(denied_);
    Start();
  }
  void Crash() { GoBack(Copy()); }
  void Restart() {
    static_cast<void>(machine_.Close());
    Crash();
  }

  void InstallStateSnapshot(std::uint64_t missed_entries) {
    AddEntries(missed_entries);
    const std::shared_ptr<Engine> replaced = engine_;
    static_cast<void>(machine_.Close());
    CreateStore();
    Open();
    MemberArchive::Continue(*replaced, *engine_);
    machine_.Run(2s, 1s);
  }

  // Denies the puts of these objects, also after a restart. The empty prefix is an outage.
  void SetDenied(std::optional<std::string> prefix) {
    denied_ = std::move(prefix);
    machine_.store->ClearFaults();
    machine_.store->SetUnreachable(denied_ == "");
    if (denied_) {
      machine_.store->Deny(StoreRequest::kPut, *denied_);
    }
  }
  void AwaitArchived() {
    SetDenied({});
    machine_.database.SyncArchive(5min).value();
  }

  std::uint64_t NewestManifest() const {
    ArchiveStore store(machine_.store);
    return FindNewestManifest(store).value();
  }
  void LoseManifestsAfter(std::uint64_t kept) {
    has_lost_manifests_ = true;
    for (std::uint64_t number = NewestManifest(); number > kept; --number) {
      store().Delete(ManifestObject(number)).value();
    }
  }
  FaultyObjectStore& store() const { return *machine_.store; }

  // The value of the key, or "refused".
  std::string Restore(const Moment& moment = {}) {
    const Result<Content> content = machine_.Restore(moment);
    EXPECT_TRUE(content || content.error().code == ErrorCode::kNotFound ||
                (has_lost_manifests_ && HasDamage(content)))
        << content.error().context;
    return content ? content->at("key") : "refused";
  }
  void ExpectOnlyCurrentHistory() {
    AwaitArchived();
    EXPECT_EQ(Restore(), ValueOf(log.back()));
    EXPECT_EQ(Restore({.sequence = log.size()}), ValueOf(log.back()));
    EXPECT_EQ(Restore({.sequence = log.size() + 1}), "refused");
    for (std::size_t revision = 1; revision < log.size(); ++revision) {
      const std::string found = Restore({.sequence = revision});
      EXPECT_TRUE(found == "refused" || found == ValueOf(log[revision - 1])) << revision;
    }
  }
  bool HasRewound() const {
    ArchiveStore store(machine_.store);
    return !ReadRestorableManifest(store).value().rewinds.empty();
  }

  Entries log;
  DiskCopy before_archive;

 private:
  void AddEntries(std::uint64_t count) {
    for (; count > 0; --count) {
      machine_.Run(10ms);
      log.push_back(machine_.Now());
    }
  }
  void ApplyLog(Engine& engine) const {
    for (std::uint64_t index = engine.LatestSequence().value + 1; index <= log.size(); ++index) {
      const std::string value = ValueOf(log[index - 1]);
      const ReplicaWrite entry{.first_sequence = {index}, .state = value, .stamp = StampOf(value)};
      CommitRequest request;
      request.key = "key";
      request.value = value;
      request.replica = &entry;
      engine.Write(request, {.applied_index = index}).value();
    }
  }
  void CreateStore() {
    machine_.UseDisk(std::make_shared<MemoryFileSystem>());
    const auto engine =
        Engine::Open(machine_.environment(), kTestDirectory, machine_.options).value();
    ApplyLog(*engine);
    engine->Close().value();
  }
  void Open() {
    engine_ = OpenArchivedEngine(machine_.environment(), kTestDirectory, machine_.options,
                                 machine_.CurrentSetup())
                  .value();
    machine_.database = DatabaseOf(engine_);
  }
  void Start() {
    machine_.Run(10ms);
    Open();
    MemberArchive::Begin(*engine_, {.last_index = log.size()});
    machine_.Run(2s, 1s);
  }

  TestArchive machine_;
  std::shared_ptr<Engine> engine_;
  std::optional<std::string> denied_;
  bool has_lost_manifests_ = false;
};

// The disks are copied after entry 2. Entries 3 to 7 will be abandoned.
class MemberRewind : public testing::Test {
 protected:
  void ExpectBothHistories() {
    member_.Write();
    member_.ExpectOnlyCurrentHistory();
    EXPECT_EQ(member_.Restore({.time = shared_}), ValueOf(shared_));
    EXPECT_EQ(member_.Restore({.time = abandoned_}), ValueOf(abandoned_));
    EXPECT_EQ(member_.Restore({.time = abandoned_ + 1s}), "refused");
  }

  Member member_;
  const ArchiveTime shared_ = member_.Write();
  const DiskCopy copy_ = member_.Copy();
  const ArchiveTime abandoned_ = member_.Write(5);
};

TEST_F(MemberRewind, IsFoundAfterAStateSnapshotDuringAnOutage) {
  member_.SetDenied("");
  member_.GoBack(copy_);
  member_.InstallStateSnapshot(10);
  ExpectBothHistories();
}

TEST_F(MemberRewind, ToALongerLogIsFoundAfterAStateSnapshotDuringAnOutage) {
  const DiskCopy original = member_.Copy();
  member_.GoBack(copy_);
  member_.Write();
  member_.SetDenied("");
  member_.GoBack(original);
  member_.InstallStateSnapshot(1);
  ExpectBothHistories();
}

TEST_F(MemberRewind, IsFoundAgainAfterACrashBetweenSealAndManifest) {
  member_.SetDenied("manifest/");
  member_.GoBack(copy_);
  member_.Write(10);
  member_.SetDenied({});
  member_.Crash();
  ExpectBothHistories();
}

TEST_F(MemberRewind, TakesNoFailedSealForTheAbandonedEnd) {
  member_.SetDenied("manifest/");
  member_.GoBack(copy_);
  member_.Write(2);
  member_.Restart();
  member_.SetDenied({});
  member_.Crash();
  ExpectBothHistories();
}

TEST_F(MemberRewind, FindsTheAbandonedEndBeforeAStartThatAppliedNothing) {
  member_.Crash();
  member_.GoBack(copy_);
  ExpectBothHistories();
}

TEST_F(MemberRewind, ToBeforeTheArchiveIsFoundAfterAStartThatAppliedNothing) {
  member_.Crash();
  member_.GoBack(member_.before_archive);
  ExpectBothHistories();
}

TEST_F(MemberRewind, IsFoundIfTheAbandonedRunHasNoTables) {
  member_.SetDenied("tables/");
  member_.Flush();
  member_.Crash();
  const DiskCopy copy = member_.Copy();
  const ArchiveTime lost = member_.Write(5);
  member_.GoBack(copy);
  ExpectBothHistories();
  EXPECT_EQ(member_.Restore({.time = lost}), "refused");
}

TEST_F(MemberRewind, IsFoundInACopyOfAnUnfinishedClaim) {
  member_.SetDenied("manifest/");
  member_.GoBack(copy_);
  const DiskCopy copy = member_.Copy();
  member_.AwaitArchived();
  member_.Write(5);
  member_.GoBack(copy);
  ExpectBothHistories();
}

TEST_F(MemberRewind, IsRecordedAgainByANewStoreIfItsManifestsAreLost) {
  const std::uint64_t kept = member_.NewestManifest();
  member_.GoBack(copy_);
  member_.Write(10);
  member_.LoseManifestsAfter(kept);
  EXPECT_EQ(member_.Restore({.sequence = 5}), "refused");
  member_.InstallStateSnapshot(1);
  ExpectBothHistories();
}

TEST_F(MemberRewind, OutlivesTheLossOfAllManifestsIfTheEarlierOnesReturn) {
  const std::uint64_t earlier = member_.NewestManifest();
  member_.GoBack(copy_);
  member_.Write(10);
  member_.LoseManifestsAfter(earlier);
  member_.store().DropAll(kManifestPrefix);
  member_.Restart();
  member_.store().BringBack();
  member_.Restart();
  ExpectBothHistories();
}

constexpr std::uint64_t kSeeds = 20;

void RunRandomStep(Member& member, Random& random) {
  const std::vector<std::optional<std::string>> faults{{}, {}, "", "manifest/", "tables/", "log/"};
  if (random.OneIn(3)) {
    member.SetDenied(faults[random.Below(faults.size())]);
  }
  const std::uint64_t kind = random.Below(8);
  if (kind < 3) {
    member.Write(1 + random.Below(3));
  } else if (kind < 5) {
    member.Crash();
  } else if (kind == 5) {
    member.Restart();
  } else if (kind == 6) {
    member.Flush();
  } else {
    member.InstallStateSnapshot(1 + random.Below(3));
  }
}

void RunRandomSteps(std::uint64_t seed, bool goes_back) {
  SCOPED_TRACE(seed);
  Random random(seed);
  Member member(seed);
  std::vector<DiskCopy> copies{member.before_archive};
  Entries archived;
  for (int round = 0; round < 3; ++round) {
    for (int step = 0; step < 8; ++step) {
      RunRandomStep(member, random);
      copies.push_back(member.Copy());
      if (goes_back && random.OneIn(5)) {
        member.GoBack(copies[random.Below(copies.size())]);
      }
    }
    archived.push_back(member.Write());
    member.ExpectOnlyCurrentHistory();
  }
  for (const ArchiveTime entry : archived) {
    EXPECT_EQ(member.Restore({.time = entry}), ValueOf(entry));
  }
  EXPECT_TRUE(goes_back || !member.HasRewound());
}

TEST(MemberRewindModel, RestoresEqualTheModelWhileDisksGoBack) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    RunRandomSteps(seed, true);
  }
}

TEST(MemberRewindModel, CrashesOutagesAndStateSnapshotsAreNoRewind) {
  for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
    RunRandomSteps(seed, false);
  }
}

}  // namespace firn::archive_testing::rewind_test
