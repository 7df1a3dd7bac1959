// SPDX-License-Identifier: Apache-2.0
//
// Tests that periodic syncs and housekeeping wait neither for each other nor for another database.
#include <gtest/gtest.h>

#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "db/directory/directory.h"
#include "db/shared_resources.h"
#include "db/tree/lanes.h"
#include "engine/engine_testing.h"
#include "firn/resources.h"

namespace firn::housekeeping_test {

namespace {

using namespace std::chrono_literals;

bool IsLogSync(const Operation& operation) {
  return operation.kind == OperationKind::kSync && operation.path.ends_with(".wal");
}

class Housekeeping : public testing::Test {
 protected:
  void Open(std::chrono::milliseconds sync_interval) {
    Options options = SmallOptions();
    options.sync_interval = sync_interval;
    test_.Open(options).value();
    test_.files().SetHook([this](const Operation& operation) { syncs_ += IsLogSync(operation); });
  }
  void RunFor(std::chrono::milliseconds time) {
    test_.scheduler().Advance(time);
    test_.scheduler().RunUntilIdle();
  }
  std::size_t TablesOnDisk() {
    return ListDirectory(test_.memory(), kTestDirectory)->tables.size();
  }

  void ExpectDeadTablesToGo() {
    for (const char* value : {"old", "new"}) {
      test_.Put("key", value).value();
      test_.engine().Flush().value();
    }
    std::optional<Iterator> iterator = test_.engine().NewIterator({});
    test_.engine().CompactRange({}).value();
    RunFor(1s);
    ASSERT_EQ(TablesOnDisk(), 3u);
    iterator.reset();
    RunFor(1s);
    EXPECT_EQ(TablesOnDisk(), 1u);
  }

  int syncs_ = 0;
  TestEngine test_;
};

TEST_F(Housekeeping, DeletesDeadTablesDespiteALongSyncInterval) {
  Open(10min);
  ExpectDeadTablesToGo();
}

TEST_F(Housekeeping, DeletesDeadTablesWhileASyncHangs) {
  Open(100ms);
  test_.scheduler().HoldLane(kWalSyncLane, true);
  ExpectDeadTablesToGo();
  test_.scheduler().HoldLane(kWalSyncLane, false);
}

TEST_F(Housekeeping, NeitherHastensNorDelaysTheSync) {
  Open(10s);
  test_.Put("key", "value").value();
  RunFor(9s);
  EXPECT_EQ(syncs_, 0);
  test_.scheduler().HoldLane(kHousekeepingLane, true);
  RunFor(1s);
  EXPECT_EQ(syncs_, 1);
  test_.scheduler().HoldLane(kHousekeepingLane, false);
}

// A database whose disk stalls in its first periodic sync, until Release.
class StallingTenant {
 public:
  explicit StallingTenant(const std::shared_ptr<Resources>& resources)
      : scheduler_(resources->shared().MakeScheduler()) {
    Options options = SmallOptions();
    options.sync_interval = 1ms;
    options.resources = resources;
    engine_ =
        Engine::Open({.files = files_, .scheduler = scheduler_}, kTestDirectory, options).value();
    files_->SetHook([this](const Operation& operation) {
      MutexLock lock(mutex_);
      is_stalled_ = is_stalled_ || IsLogSync(operation);
      changed_.NotifyAll();
      while (is_stalled_ && !is_released_) {
        changed_.Wait(mutex_);
      }
    });
  }

  bool WriteAndAwaitSync() {
    CommitRequest request;
    request.key = "key";
    engine_->Write(request, {}).value();
    MutexLock lock(mutex_);
    return scheduler_->WaitFor(mutex_, changed_, 1min,
                               [this]() FIRN_REQUIRES(mutex_) { return is_stalled_; });
  }
  void Release() {
    MutexLock lock(mutex_);
    is_released_ = true;
    changed_.NotifyAll();
  }

 private:
  Mutex mutex_;
  ConditionVariable changed_;
  bool is_stalled_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_released_ FIRN_GUARDED_BY(mutex_) = false;
  const std::shared_ptr<FaultyFileSystem> files_ =
      std::make_shared<FaultyFileSystem>(std::make_shared<MemoryFileSystem>());
  const std::shared_ptr<Scheduler> scheduler_;
  std::shared_ptr<Engine> engine_;
};

TEST(SharedThreads, SyncATenantWhileTheDisksOfAllOthersStall) {
  const std::shared_ptr<Resources> resources = Resources::Make(64 << 20, 2);
  std::list<StallingTenant> tenants;
  while (tenants.size() < 12 && !HasFailure()) {
    EXPECT_TRUE(tenants.emplace_back(resources).WriteAndAwaitSync()) << tenants.size();
  }
  for (StallingTenant& tenant : tenants) {
    tenant.Release();
  }
}

}  // namespace

}  // namespace firn::housekeeping_test
