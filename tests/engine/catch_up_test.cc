// SPDX-License-Identifier: Apache-2.0
//
// The compactions of Open and Close call no code of the program (I-C15). They leave operands above
// values, expired values and range tombstones, even in the last level. No read may notice that.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <latch>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "db/version/local_read_scope.h"
#include "engine/engine_testing.h"
#include "engine/run_testing.h"
#include "engine/sleep_testing.h"
#include "env/thread_scheduler.h"

namespace firn::catch_up_test {
namespace {

using std::chrono::milliseconds;

constexpr std::uint64_t kKeys = 60;

std::string Key(std::uint64_t row) { return std::to_string(1'000 + row); }

// The result shows a lost, repeated or reordered operand.
std::string Prepend(std::string_view, std::optional<std::string_view> value,
                    std::string_view operand) {
  return std::string(operand).append(value.value_or(""));
}

// Many brief runs of one program. Few of them have time for background work.
class BriefProgram {
 public:
  explicit BriefProgram(std::uint64_t seed)
      : random_(seed), test_(seed), options_(seed % 2 == 0 ? SmallOptions() : SideBySideOptions()) {
    test_.set_always_dense(seed % 3 == 0);
    options_.memtable_bytes = 64 << 10;
    options_.callbacks.merge = Prepend;
    options_.callbacks.event = [this](const Event& event) {
      catch_ups_ += event.kind == Event::Kind::kMerged && LocalReadScope::is_active() ? 1 : 0;
    };
    if (random_.OneIn(2)) {
      options_.callbacks.filter = [](auto, auto, auto) { return FilterVerdict{}; };
    }
  }

  void Run(int runs) {
    test_.Open(options_).value();
    for (int run = 0; run < runs && !testing::Test::HasFailure(); ++run) {
      RunOnce();
      test_.Open(options_).value();
      Check();
    }
    EXPECT_GT(catch_ups_, 0);
    EXPECT_TRUE(FallAsleep(test_));
    Check();
  }

 private:
  struct Value {
    std::string bytes;
    std::optional<milliseconds> expires;
  };

  void RunOnce() {
    std::vector<Snapshot> snapshots;
    test_.engine().SetOptions({.auto_compaction = random_.OneIn(8)}).value();
    for (std::uint64_t left = random_.Below(80); left > 0; --left) {
      switch (random_.Below(20)) {
        case 0: test_.engine().Flush().value(); break;
        case 1: snapshots.push_back(test_.engine().TakeSnapshot()); break;
        case 2: test_.scheduler().Advance(milliseconds(random_.Below(40))); break;
        default: Write();
      }
    }
    if (random_.OneIn(2)) {
      snapshots.clear();
      test_.CrashByKill();
    } else {
      test_.engine().SetOptions({.auto_compaction = true}).value();
      test_.Close().value();
    }
  }

  void Write() {
    ExpireModel();
    const std::uint64_t row = random_.Below(random_.OneIn(2) ? 3 : kKeys);
    const std::string key = Key(row);
    const std::string bytes =
        std::to_string(random_.Below(1'000)) + std::string(random_.OneIn(12) ? 5'000 : 1, ',');
    WriteOptions options;
    Value created;
    if (random_.OneIn(3)) {
      options.expire_after = milliseconds(1 + random_.Below(300));
      created.expires = test_.engine().UnixNow() + *options.expire_after;
    }
    Value& value = model_.try_emplace(key, created).first->second;
    WriteBatch batch;
    switch (random_.Below(16)) {
      case 0:
        batch.Delete(key);
        model_.erase(key);
        break;
      case 1:
        batch.DeleteRange(key, Key(row + 2));
        model_.erase(model_.find(key), model_.lower_bound(Key(row + 2)));
        break;
      case 2:
      case 3:
      case 4:
        batch.Put(key, bytes);
        value = {bytes, created.expires};
        break;
      case 5:
      case 6:
        batch.Append(key, bytes);
        value.bytes += bytes;
        break;
      default: batch.Merge(key, bytes); value.bytes.insert(0, bytes);
    }
    const internal::DatabaseHandle handle(test_.engine().shared_from_this(), nullptr,
                                          internal::DatabaseHandle::OnDestruction::kLeavesOpen);
    handle.Write(batch, options).value();
  }

  void ExpireModel() {
    std::erase_if(model_, [now = test_.engine().UnixNow()](const auto& row) {
      return row.second.expires && *row.second.expires <= now;
    });
  }

  void Check() {
    ExpireModel();
    Iterator rows = test_.engine().NewIterator({});
    rows.SeekToFirst();
    for (const auto& [key, value] : model_) {
      ASSERT_TRUE(rows.valid()) << key;
      ASSERT_EQ(rows.key(), key);
      ASSERT_TRUE(rows.value() == value.bytes && test_.Get(key).value() == value.bytes) << key;
      ASSERT_EQ(rows.expires(),
                value.expires ? std::optional(TimePointOf(*value.expires)) : std::nullopt);
      rows.Next();
    }
    EXPECT_FALSE(rows.valid());
    EXPECT_TRUE(test_.engine().CheckInvariants());
  }

  int catch_ups_ = 0;
  Random random_;
  TestEngine test_;
  Options options_;
  std::map<std::string, Value> model_;
};

TEST(CatchingUp, KeptOperandsMatchTheModel) {
  ForSeeds(1, 30, [](std::uint64_t seed) { BriefProgram(seed).Run(30); });
}

TEST(Concurrent, ACloseThatCatchesUpCancelsARunningSalvage) {
  Options options;
  options.auto_compaction = false;
  options.block_bytes = 1 << 10;
  options.compression = Compression::kNone;
  options.level0_tables_max = 2;
  options.durability = Durability::kProcess;  // So that Close has to sync.
  options.sync_interval = milliseconds(0);
  options.wal_append = WalAppend::kWrite;
  TestEngine test;
  test.Open(options).value();
  for (int table = 0; table < 2; ++table) {
    for (std::uint64_t row = 0; row < 3'000; ++row) {
      test.Put(Key(row), std::string(50, 'v')).value();
    }
    test.engine().Flush().value();
  }
  const TableName name = test.engine().CurrentViewReference()->version->tables(0)[1]->meta().name;
  test.Close().value();
  const std::string path = JoinPath(kTestDirectory, Describe(name));
  test.memory().OpenSlotted(path).value()->Write(60, "damage").value();

  std::latch salvage_runs(1);
  std::latch close_syncs(1);
  std::atomic<bool> has_salvaged = false;
  std::atomic<bool> is_closing = false;
  std::atomic<int> cancellations = 0;
  const auto files = std::make_shared<FaultyFileSystem>(test.shared_memory());
  files->SetHook([&, closer = std::this_thread::get_id()](const Operation& operation) {
    if (operation.kind == OperationKind::kCreate &&
        operation.path.find("L0_") != std::string::npos && !has_salvaged.exchange(true)) {
      salvage_runs.count_down();
      close_syncs.wait();
    } else if (operation.kind == OperationKind::kSync && operation.path.ends_with(".wal") &&
               std::this_thread::get_id() == closer && is_closing.exchange(false)) {
      close_syncs.count_down();
    }
  });
  options.auto_compaction = true;
  options.callbacks.event = [&cancellations](const Event& event) {
    cancellations += event.text.ends_with("has yielded to a more urgent one") ? 1 : 0;
  };
  const std::shared_ptr<Engine> engine =
      Engine::Open({.files = files, .scheduler = MakeThreadScheduler()}, kTestDirectory, options)
          .value();
  salvage_runs.wait();
  CommitRequest request;
  request.key = "last";
  engine->Write(request, {}).value();
  is_closing = true;
  engine->Close().value();
  EXPECT_EQ(cancellations, 1);
}

}  // namespace
}  // namespace firn::catch_up_test
