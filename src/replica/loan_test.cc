// SPDX-License-Identifier: Apache-2.0
//
// Members with a local limit that join, catch up or are repaired, and borrow archived tables.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "archive/archived_engine.h"
#include "replica/archived_cluster_testing.h"
#include "replica/damage_testing.h"
#include "replica/node/recovery.h"

namespace firn::loan_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kLimit = 400 << 10;
constexpr int kKeys = 600;
constexpr std::size_t kValueBytes = 4'000;

class Loan : public testing::Test, protected ArchivedCluster {
 protected:
  Loan() : ArchivedCluster(3, kLimit) {
    configure_archive = [](ArchiveSetup& archive) {
      archive.options.retention = 1s;
      archive.pace.base_interval = 1s;
      archive.pace.collection_interval = 2s;
    };
    Restart();
    RaiseLevel();
    WriteAll("first");
  }
  ~Loan() override {
    for (TestReplica* node : world.hosts()) {
      node->Stop();
    }
  }

  void WriteAll(const std::string& tag, int keys = kKeys) {
    for (int i = 0; i < keys; ++i) {
      std::string value = tag;
      while (value.size() < kValueBytes) {
        value += static_cast<char>(random_.Below(256));
      }
      const std::string key = "key" + std::to_string(i);
      ASSERT_EQ(Put(key, value).status, CommandStatus::kDone);
      values_[key] = value;
      Measure();
    }
    Pass(3s);
  }
  void ExpectAllValues(TestReplica& node) {
    ASSERT_TRUE(CatchesUp(node.id().value));
    for (const auto& [key, value] : values_) {
      ASSERT_TRUE(ValueAt(node, key) == value) << key;
    }
  }

  // Counts the tables of all stores and checkpoints. The limit is too small for the other files.
  void Measure() {
    for (TestReplica* node : world.hosts()) {
      std::uint64_t bytes = 0;
      for (const std::string& path : node->is_up() ? TablesOf(*node) : std::vector<std::string>()) {
        bytes += node->disk().OpenReadable(path).value()->Size().value();
      }
      peak_[node->id()] = std::max(peak_[node->id()], bytes);
    }
  }
  static std::vector<std::string> TablesOf(TestReplica& node) {
    std::vector<std::string> paths;
    const std::string directory = node.setup().directory;
    for (const std::string& store : node.disk().List(directory).value()) {
      const std::string folder = JoinPath(directory, store);
      for (const auto& name : node.disk().List(folder).value_or(std::vector<std::string>())) {
        if (ParseTableName(name)) {
          paths.push_back(JoinPath(folder, name));
        }
      }
    }
    return paths;
  }
  bool Await(const std::function<bool()>& done) {
    return world.StepUntil(
        [&] {
          Measure();
          return done();
        },
        6'000);
  }
  void Pass(std::chrono::milliseconds time) {
    const std::uint64_t end = world.now() + static_cast<std::uint64_t>(time / kStep);
    Await([&] { return world.now() >= end; });
  }

  TestReplica& StartNewcomer(std::uint64_t id) {
    TestReplica& node = world.AddNode(id);
    GiveArchive(node);
    node.Start();
    return node;
  }
  void AwaitSnapshot(TestReplica& node) {
    const std::uint64_t installs = node.installs();
    ASSERT_TRUE(Await([&] { return node.installs() > installs; }));
    ASSERT_TRUE(CatchesUp(node.id().value));
  }
  // The node borrows until the faults of its store are cleared.
  TestReplica& JoinWithoutCopying(std::uint64_t id) {
    TestReplica& node = StartNewcomer(id);
    store(node)->Deny(StoreRequest::kPut, "tables/");
    EXPECT_EQ(Add(id).status, CommandStatus::kDone);
    AwaitSnapshot(node);
    Pass(1s);
    EXPECT_TRUE(Borrows(node));
    return node;
  }
  void FinishCopying(TestReplica& node) {
    store(node)->ClearFaults();
    ASSERT_TRUE(Await([&] { return !Borrows(node); }));
  }
  static bool Borrows(TestReplica& node) {
    return MemberArchive::IsBorrowing(node.machine().engine());
  }
  std::size_t LoansOf(TestReplica& node) {
    return store(node)->Objects(FolderOf(node).name() + "/FIRN-LOAN-").size();
  }
  // Replaces all of the node's tables, and waits until the old ones would have been collected.
  void ExpireTables(TestReplica& node) {
    WriteAll("newer");
    node.machine().engine().CompactRange({}).value();
    Pass(15s);
  }
  // Clears the faults of the node's store, except that it accepts only so many more tables.
  void AllowUploads(TestReplica& node, int count) {
    uploads_left_ = count;
    store(node)->ClearFaults();
    store(node)->SetHook([this](StoreRequest request, std::string_view name) {
      const bool is_table = request == StoreRequest::kPut && name.find("tables/") != name.npos;
      return is_table && uploads_left_-- <= 0 ? StoreFault::kFail : StoreFault::kNone;
    });
    ASSERT_TRUE(Await([&] { return uploads_left_ < 0 || !Borrows(node); }));
  }
  static std::uint64_t BorrowedBytes(TestReplica& node) {
    const auto lenders = ArchiveHealthOf(node.machine().engine()).value().borrowed_bytes;
    return lenders.empty() ? 0 : lenders.begin()->second;
  }
  std::size_t CountKept(TestReplica& lender, const ObjectList& loan) {
    return static_cast<std::size_t>(std::ranges::count_if(loan.files, [&](const ArchivedFile& it) {
      return !store(lender)->Objects(FolderOf(lender).name() + "/" + it.object).empty();
    }));
  }
  ObjectList LoanOf(TestReplica& lender) {
    ArchiveStore folder(OpenFolder(store(lender), FolderOf(lender).name()));
    return ReadLoan(folder, folder.List(kLoanPrefix).value().at(0).name).value();
  }

  int uploads_left_ = 0;
  Random random_{1};
  std::map<std::string, std::string> values_;
  std::map<NodeId, std::uint64_t> peak_;
};

TEST_F(Loan, ANewMemberServesBeforeItHasCopiedAnyTable) {
  TestReplica& lender = leader();
  const std::uint64_t sent_before = world.data_bytes();
  TestReplica& node = JoinWithoutCopying(4);
  EXPECT_LT(world.data_bytes() - sent_before, kLimit / 4);
  EXPECT_EQ(Promote(4).status, CommandStatus::kDone);
  ExpectAllValues(node);
  EXPECT_EQ(LoansOf(lender), 1U);

  FinishCopying(node);
  EXPECT_TRUE(Await([&] { return LoansOf(lender) == 0; }));
  EXPECT_LE(peak_[node.id()], kLimit);
  lender.Kill();
  store(lender)->DropAll();
  node.Start();
  ExpectAllValues(node);
  EXPECT_TRUE(node.warnings.empty()) << node.warnings.front();
}

TEST_F(Loan, NewTablesLeaveTheDiskBeforeTheBorrowedOnesAreCopied) {
  TestReplica& node = JoinWithoutCopying(4);
  WriteAll("second", 130);
  ASSERT_GT(peak_[node.id()], kLimit) << "an outage may exceed the limit";
  AllowUploads(node, static_cast<int>(2 * TablesOf(node).size() + 8));
  peak_.clear();
  Measure();
  EXPECT_LT(peak_[node.id()], kLimit);
  EXPECT_GT(BorrowedBytes(node), 0U);
  node.Crash(CrashKind::kPowerLoss, random_);
  node.Start();
  ExpectAllValues(node);
}

TEST_F(Loan, ACrashDuringTheCopyKeepsItsProgress) {
  TestReplica& node = JoinWithoutCopying(4);
  const auto tables = static_cast<int>(LoanOf(leader()).files.size());
  int crashes = 0;
  for (; Borrows(node); ++crashes) {
    ASSERT_LT(crashes, 6);
    AllowUploads(node, tables / 3);
    node.Crash(crashes % 2 == 0 ? CrashKind::kPowerLoss : CrashKind::kKill, random_);
    node.Start();
  }
  EXPECT_GT(crashes, 2);
  ExpectAllValues(node);
}

TEST_F(Loan, NoBorrowedTableIsCollectedEvenIfTheLenderLosesItsStore) {
  TestReplica& lender = leader();
  TestReplica& node = JoinWithoutCopying(4);
  const ObjectList loan = LoanOf(lender);
  node.Kill();
  lender.Kill();
  for (const std::string& path : FilesOf(lender, "SUPER")) {
    DeleteFile(lender, path);
  }
  lender.Start();
  AwaitSnapshot(lender);
  FinishCopying(lender);
  ExpireTables(lender);
  EXPECT_EQ(CountKept(lender, loan), loan.files.size());

  node.Start();
  AwaitSnapshot(node);
  FinishCopying(node);
  ExpectAllValues(node);
  EXPECT_TRUE(Await([&] { return LoansOf(lender) == 0; }));
  Pass(15s);
  EXPECT_EQ(CountKept(lender, loan), 0U);
}

TEST_F(Loan, TheRemovalOfTheBorrowerFreesItsTables) {
  TestReplica& lender = leader();
  JoinWithoutCopying(4).Kill();
  const ObjectList loan = LoanOf(lender);
  ExpireTables(lender);
  EXPECT_EQ(CountKept(lender, loan), loan.files.size());
  ASSERT_EQ(Remove(4).status, CommandStatus::kDone);
  Pass(15s);
  EXPECT_EQ(LoansOf(lender), 0U);
  EXPECT_LT(CountKept(lender, loan), loan.files.size() / 10);
}

TEST_F(Loan, AMajorityOfTheVotersKeepCopiesOfTheirOwn) {
  TestReplica& first = JoinWithoutCopying(4);
  JoinWithoutCopying(5);
  const NodeId old = follower().id();
  EXPECT_EQ(Promote(4).status, CommandStatus::kDone);
  EXPECT_EQ(Remove(old.value).status, CommandStatus::kDone);

  const NodeId lender = leader().id();
  const NodeId other{6 - lender.value - old.value};
  leader().driver().TransferLeadership(other);
  ASSERT_TRUE(Await([&] { return leader().id() == other; }));
  Pass(1s);
  const MembershipReply refusal = Promote(5);
  EXPECT_EQ(refusal.status, CommandStatus::kRefused);
  EXPECT_NE(refusal.reason.find("node 4 still borrows"), std::string::npos) << refusal.reason;
  EXPECT_EQ(Remove(lender.value).status, CommandStatus::kRefused);

  FinishCopying(first);
  Pass(2s);
  EXPECT_EQ(Promote(5).status, CommandStatus::kDone);
}

TEST_F(Loan, AMemberThatWasAwayCatchesUpWithinItsLimit) {
  TestReplica& away = follower();
  away.Kill();
  WriteAll("second", 300);
  peak_.clear();
  away.Start();
  AwaitSnapshot(away);
  WriteAll("third", 300);
  FinishCopying(away);
  ExpectAllValues(away);
  for (const auto& [id, bytes] : peak_) {
    EXPECT_LE(bytes, kLimit * 5 / 4) << id.value;
  }
}

TEST_F(Loan, ASecondVoterWaitsForTheFirstUnlessTheQuorumNeedsIt) {
  TestReplica& first = follower(0);
  TestReplica& second = follower(1);
  first.Kill();
  WriteAll("second", 200);
  store(first)->Deny(StoreRequest::kPut, "tables/");
  first.Start();
  AwaitSnapshot(first);
  second.Kill();
  WriteAll("third", 200);
  second.Start();
  Pass(20s);
  EXPECT_EQ(second.installs(), 0U);
  ASSERT_EQ(second.warnings.size(), 1U);
  EXPECT_NE(second.warnings.front().find("another voter must first copy"), std::string::npos);

  first.Kill();
  AwaitSnapshot(second);
  ExpectAllValues(second);
}

TEST_F(Loan, ASecondVoterDoesNotWaitForOneWhoseDiskHangs) {
  TestReplica& first = follower(0);
  TestReplica& second = follower(1);
  first.Kill();
  WriteAll("second", 200);
  store(first)->Deny(StoreRequest::kPut, "tables/");
  first.Start();
  AwaitSnapshot(first);
  second.Kill();
  WriteAll("third", 200);
  first.disk_is_stuck = true;
  second.Start();
  EXPECT_EQ(Put("needs", "the second").status, CommandStatus::kDone);
  first.disk_is_stuck = false;
}

TEST_F(Loan, ALeaderThatBorrowsSendsItsTablesToAVoterThatTheQuorumNeeds) {
  TestReplica& lender = leader();
  TestReplica& borrower = follower(0);
  TestReplica& late = follower(1);
  borrower.Kill();
  WriteAll("second", 200);
  store(borrower)->Deny(StoreRequest::kPut, "tables/");
  borrower.Start();
  AwaitSnapshot(borrower);
  late.Kill();
  WriteAll("third", 200);
  lender.Kill();
  late.Start();
  AwaitSnapshot(late);
  EXPECT_EQ(Put("needs", "both").status, CommandStatus::kDone);
  EXPECT_TRUE(Borrows(borrower));
}

TEST_F(Loan, ABriefOutageOnlyDelaysTheLoan) {
  for (const StoreRequest request : {StoreRequest::kPut, StoreRequest::kGet}) {
    store(leader())->Throttle(request, UINT64_MAX, "FIRN-LOAN-");
    const std::uint64_t id = world.size() + 1;
    TestReplica& node = StartNewcomer(id);
    ASSERT_EQ(Add(id).status, CommandStatus::kDone);
    Pass(10s);
    EXPECT_EQ(node.installs(), 0U);
    store(leader())->ClearFaults();
    AwaitSnapshot(node);
    EXPECT_LE(peak_[node.id()], kLimit);
  }
}

TEST_F(Loan, ADamagedMemberIsRepairedWithinItsLimit) {
  TestReplica& node = follower();
  store(node)->DropAll(FolderOf(node).name() + "/tables/");
  node.Start();
  peak_.clear();
  static_cast<void>(node.machine().engine().Verify());
  AwaitSnapshot(node);
  FinishCopying(node);
  ExpectAllValues(node);
  EXPECT_LE(peak_[node.id()], kLimit);
}

TEST_F(Loan, ASurvivorThatStillBorrowsFoundsANewCluster) {
  TestReplica& node = JoinWithoutCopying(4);
  WriteAll("second", 50);
  AllowUploads(node, static_cast<int>(TablesOf(node).size()) + 20);
  WriteAll("third", 10);
  ASSERT_TRUE(CatchesUp(4));
  node.Kill();
  node.StartProcess();
  NodeSetup setup = node.setup();
  const std::string from = std::exchange(setup.directory, "/new");
  EXPECT_EQ(Recovery::Begin(setup, from).error().code, ErrorCode::kInvalidArgument);
  const auto open = [this](const std::string& url) { return OpenOther(url); };
  const Identity identity = Recovery::Begin(setup, from, open).value()->Finish().value();

  const auto bucket = std::make_shared<FaultyObjectStore>();
  setup.archive = std::make_shared<MemberArchive>(
      bucket->Url(), MemberFolder{identity.cluster, identity.node.value},
      ArchiveSetup{.options = {.store = bucket, .local_bytes_max = kLimit},
                   .scheduler = setup.environment.scheduler,
                   .open_store = open,
                   .pace = {.local_bytes_min = 1}});
  const auto machine = OpenStore(setup, kFirstStore).value();
  EXPECT_EQ(ArchiveHealthOf(machine->engine()).value().borrowed_bytes.size(), 2U);
  machine->engine().Verify().value();
}

TEST_F(Loan, AMemberThatCannotReadTheObjectsFetchesTheTables) {
  store(leader())->Deny(StoreRequest::kGet, "FIRN-LOAN-");
  TestReplica& node = StartNewcomer(4);
  ASSERT_EQ(Add(4).status, CommandStatus::kDone);
  AwaitSnapshot(node);
  EXPECT_FALSE(Borrows(node));
  ExpectAllValues(node);
  ASSERT_EQ(node.warnings.size(), 1U);
  EXPECT_NE(node.warnings.front().find("cannot borrow"), std::string::npos);
  EXPECT_TRUE(Await([&] { return LoansOf(leader()) == 0; }));
}

TEST_F(Loan, LostAndRepeatedMessagesLeaveNoLoanBehind) {
  world.fault_rates = {.loss = 10, .duplication = 20, .delay_max = 8};
  TestReplica& node = StartNewcomer(4);
  Add(4);
  AwaitSnapshot(node);
  FinishCopying(node);
  ExpectAllValues(node);
  EXPECT_LE(peak_[node.id()], kLimit);
  EXPECT_TRUE(Await([&] {
    return std::ranges::none_of(world.hosts(), [&](TestReplica* it) { return LoansOf(*it) > 0; });
  }));
}

}  // namespace
}  // namespace firn::loan_test
