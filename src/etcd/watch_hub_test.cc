// SPDX-License-Identifier: Apache-2.0
#include "etcd/watch_hub.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "env/testing/stepped_scheduler.h"
#include "etcd/testing_rows.h"

namespace firn::etcd::watch_hub_test {
namespace {

// Formats "a=1", "a=1<0" with a previous value, or "-a" for a delete.
std::string Describe(const Event& event) {
  std::string text = event.is_delete ? "-" + std::string(event.key.key)
                                     : std::string(event.key.key) + "=" +
                                           std::string(event.key.value.substr(0, 3));
  if (event.previous) {
    text.append("<").append(event.previous->value.substr(0, 3));
  }
  return text + "@" + std::to_string(event.key.row.mod_revision);
}

class Listener final : public WatchReceiver {
 public:
  void Take(WatchNotification notification) override {
    heard += std::to_string(notification.watch) + ":";
    for (const SharedEvent& event : notification.events) {
      heard += " " + *event;
    }
    if (notification.compacted != 0) {
      heard += " compacted " + std::to_string(notification.compacted);
    } else if (notification.events.empty()) {
      heard += " progress " + std::to_string(notification.revision);
    }
    heard += "\n";
  }
  bool HasRoom() const override { return has_room; }
  std::string Heard() { return std::exchange(heard, {}); }

  std::string heard;
  bool has_room = true;
};

class MemoryHistory final : public History {
 public:
  explicit MemoryHistory(const MemoryRows& rows, const StoreState& state)
      : rows_(rows), state_(state) {}
  std::unique_ptr<RowReader> At(std::uint64_t sequence) const override {
    return sequence < state_.compacted_sequence ? nullptr : rows_.ReaderAt(sequence);
  }

 private:
  const MemoryRows& rows_;
  const StoreState& state_;
};

class WatchHubTest : public testing::Test {
 protected:
  ~WatchHubTest() override { hub_.Stop(); }

  void Put(std::string_view key, std::string_view value) {
    Txn txn;
    txn.success = {{etcd::Put{.key = key, .value = value}}};
    Run(txn);
  }
  void Delete(std::string_view key) {
    Txn txn;
    txn.success = {{etcd::Delete{.keys = {.key = key}}}};
    Run(txn);
  }
  void Run(const Txn& txn) {
    EXPECT_TRUE(store_.Run(txn));
    hub_.NoteRevision();
  }
  void Settle() { scheduler_->RunUntilIdle(); }
  WatcherPointer Watch(std::int64_t id, std::string_view key, std::string_view end = {},
                       std::uint64_t start = 0) {
    return Watch({.id = id,
                  .key = std::string(key),
                  .end = std::string(end),
                  .start = start == 0 ? state_.revision + 1 : start});
  }
  WatcherPointer Watch(WatchRequest request) { return hub_.Add(listener_, std::move(request)); }

  std::shared_ptr<SteppedScheduler> scheduler_ = std::make_shared<SteppedScheduler>(1);
  MemoryRows rows_;
  StoreState state_;
  Store store_{rows_, state_};
  std::shared_ptr<Listener> listener_ = std::make_shared<Listener>();
  WatchHub hub_{{.scheduler = scheduler_,
                 .store =
                     [this] {
                       return WatchedStore{
                           .history = std::make_shared<MemoryHistory>(rows_, state_),
                           .state = state_};
                     },
                 .encode = Describe}};
};

TEST_F(WatchHubTest, DeliversKeyAndRangeEventsOnce) {
  Put("a", "0");
  Watch(1, "a");
  Watch(2, "a", "c");
  Watch(3, kOpen, kOpen);
  Watch(4, "b", kOpen);
  Settle();
  EXPECT_EQ(listener_->Heard(), "");
  Put("a", "1");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@3\n3: a=1@3\n2: a=1@3\n");
  Put("c", "2");
  Delete("a");
  Settle();
  EXPECT_EQ(listener_->Heard(), "3: c=2@4 -a@5\n4: c=2@4\n1: -a@5\n2: -a@5\n");
}

TEST_F(WatchHubTest, ReplaysHistoryInOrderThenContinues) {
  for (int i = 0; i < 5; ++i) {
    Put("a", std::to_string(i));
    Put("b", std::to_string(i));
  }
  Watch(1, "a", {}, 4);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@4 a=2@6 a=3@8 a=4@10\n");
  Put("a", "5");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=5@12\n");
}

TEST_F(WatchHubTest, FutureStartSkipsEarlierEvents) {
  Watch(1, "a", {}, 4);
  Settle();
  Put("a", "2");
  Settle();
  Put("a", "3");
  Put("a", "4");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=4@4\n");
}

TEST_F(WatchHubTest, IncludesPreviousValues) {
  Put("a", "0");
  Watch({.id = 1, .key = "a", .start = 2, .wants_previous = true});
  Put("a", "1");
  Delete("a");
  Put("a", "2");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=0@2 a=1<0@3 -a<1@4 a=2@5\n");
}

TEST_F(WatchHubTest, SlowWatcherMissesNothingAndBlocksNoOthers) {
  const auto slow = std::make_shared<Listener>();
  hub_.Add(slow, {.id = 9, .key = "a", .start = 2});
  Watch(1, "a");
  Settle();
  slow->has_room = false;
  Put("a", "1");
  Settle();
  Put("a", "2");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@2\n1: a=2@3\n");
  EXPECT_EQ(slow->Heard(), "");
  slow->has_room = true;
  hub_.NoteRoom();
  Settle();
  Put("a", "3");
  Settle();
  EXPECT_EQ(slow->Heard(), "9: a=1@2 a=2@3\n9: a=3@4\n");
}

TEST_F(WatchHubTest, CancelsWatchOnCompactedRevision) {
  for (int i = 0; i < 5; ++i) {
    Put("a", std::to_string(i));
  }
  EXPECT_EQ(store_.Compact(5).value(), TxnError::kNone);
  Watch(1, "a", {}, 4);
  Watch(2, "a", {}, 5);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: compacted 5\n2: a=3@5 a=4@6\n");
}

TEST_F(WatchHubTest, ReportsProgressOnlyIfAllWatchersAreSynced) {
  Put("a", "0");
  const WatcherPointer now = Watch(1, "a");
  const WatcherPointer later = Watch(2, "a", {}, 5);
  Settle();
  hub_.AskProgress(listener_, {now}, 1);
  Settle();
  EXPECT_EQ(listener_->Heard(), "-1: progress 2\n");
  hub_.AskProgress(listener_, {now, later}, 1);
  Settle();
  EXPECT_EQ(listener_->Heard(), "");
  Put("a", "1");
  hub_.AskProgress(listener_, {now}, 1);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@3\n-1: progress 3\n");
}

TEST_F(WatchHubTest, SendsPeriodicProgressNotifications) {
  Watch({.id = 1, .key = "a", .start = 2, .wants_progress = true});
  Watch({.id = 2, .key = "a", .start = 2});
  Settle();
  scheduler_->Advance(std::chrono::minutes(12));
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: progress 1\n");
}

TEST_F(WatchHubTest, DeliversNothingAfterRemoval) {
  const WatcherPointer watcher = Watch(1, "a");
  Watch(2, "a");
  Settle();
  hub_.Remove(*watcher);
  Put("a", "1");
  Settle();
  EXPECT_EQ(listener_->Heard(), "2: a=1@2\n");
}

}  // namespace
}  // namespace firn::etcd::watch_hub_test
