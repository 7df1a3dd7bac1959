// SPDX-License-Identifier: Apache-2.0
#include "etcd/watch_hub.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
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
    if (on_take) {
      on_take(notification);
    }
    heard += std::to_string(notification.watch) + ":";
    for (const SharedEvent& event : notification.events) {
      heard += " " + *event;
    }
    if (notification.compacted != 0) {
      heard += " compacted " + std::to_string(notification.compacted);
    } else if (!notification.failure.empty()) {
      heard += " failed";
    } else if (notification.events.empty()) {
      heard += " progress " + std::to_string(notification.revision);
    }
    heard += "\n";
  }
  bool HasRoom() const override { return has_room; }
  std::string Heard() { return std::exchange(heard, {}); }

  std::string heard;
  bool has_room = true;
  std::function<void(const WatchNotification&)> on_take;
};

struct Disk {
  Result<void> Wait() {
    ++waits;
    if (const std::function<void()> during = std::exchange(during_next_wait, nullptr)) {
      during();
    }
    return is_broken ? Result<void>(Error{ErrorCode::kIo, "broken"}) : Result<void>();
  }

  std::uint64_t flushed = 0;  // Rows up to this sequence are not in memory.
  std::function<void()> during_next_wait;
  bool is_broken = false;
  int waits = 0;
  std::size_t most_bytes = 0;  // That one wait has read.
};

class RowsWithDisk final : public RowReader {
 public:
  RowsWithDisk(std::unique_ptr<RowReader> rows, Disk& disk, bool stays_in_memory,
               std::function<void()> unpin)
      : rows_(std::move(rows)),
        disk_(disk),
        stays_in_memory_(stays_in_memory),
        unpin_(std::move(unpin)) {}
  ~RowsWithDisk() override { unpin_(); }

  Result<std::optional<Row>> Get(std::string_view name) const override {
    FIRN_TRY_ASSIGN(std::optional<Row> row, rows_->Get(name));
    if (row && row->sequence <= disk_.flushed) {
      if (stays_in_memory_) {
        return Error{ErrorCode::kBusy, "on disk"};
      }
      FIRN_TRY(disk_.Wait());
    }
    return row;
  }
  std::unique_ptr<RowCursor> Open(const RowRange& range) const override {
    static_cast<void>(disk_.Wait());
    return rows_->Open(range);
  }

 private:
  const std::unique_ptr<RowReader> rows_;
  Disk& disk_;
  const bool stays_in_memory_;
  const std::function<void()> unpin_;
};

// Like the engine, keeps compacted history while a reader at an earlier sequence is open.
class MemoryHistory final : public History {
 public:
  MemoryHistory(const MemoryRows& rows, const StoreState& state, Disk& disk)
      : rows_(rows), state_(state), disk_(disk) {}

  std::unique_ptr<RowReader> At(std::uint64_t sequence) const override {
    return Open(sequence, false);
  }
  std::unique_ptr<RowReader> InMemoryAt(std::uint64_t sequence) const override {
    return Open(sequence, true);
  }
  Result<Values> ReadTogether(std::span<const RowAt> rows, std::size_t bytes_max) const override {
    FIRN_TRY(disk_.Wait());
    Values values;
    std::size_t bytes = 0;
    for (const RowAt& wanted : rows) {
      EXPECT_TRUE(IsPinned(wanted.sequence));
      const std::optional<RowReader::Row> row = rows_.GetAt(wanted.name, wanted.sequence);
      if (row && (bytes += row->value.size()) > bytes_max && !values.empty()) {
        break;
      }
      values.push_back(row ? std::optional(row->value) : std::nullopt);
      disk_.most_bytes = std::max(disk_.most_bytes, bytes);
    }
    return values;
  }
  bool IsPinned(std::uint64_t sequence) const {
    return !pins_.empty() && *pins_.begin() <= sequence;
  }

 private:
  std::unique_ptr<RowReader> Open(std::uint64_t sequence, bool stays_in_memory) const {
    if (sequence < state_.compacted_sequence && !IsPinned(sequence)) {
      return nullptr;
    }
    const auto pin = pins_.insert(std::min(sequence, rows_.sequence()));
    return std::make_unique<RowsWithDisk>(rows_.ReaderAt(sequence), disk_, stays_in_memory,
                                          [this, pin] { pins_.erase(pin); });
  }

  const MemoryRows& rows_;
  const StoreState& state_;
  Disk& disk_;
  mutable std::multiset<std::uint64_t> pins_;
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

  WatcherPointer WatchPrevious(std::int64_t id, std::string_view key, std::string_view end = {}) {
    return Watch({.id = id,
                  .key = std::string(key),
                  .end = std::string(end),
                  .start = state_.revision + 1,
                  .wants_previous = true});
  }
  void Flush() { disk_.flushed = rows_.sequence(); }
  void Compact() {
    EXPECT_TRUE(store_.Compact(static_cast<std::int64_t>(state_.revision)).has_value());
  }

  std::shared_ptr<SteppedScheduler> scheduler_ = std::make_shared<SteppedScheduler>(1, 2);
  MemoryRows rows_;
  StoreState state_;
  Store store_{rows_, state_};
  Disk disk_;
  std::shared_ptr<MemoryHistory> history_ = std::make_shared<MemoryHistory>(rows_, state_, disk_);
  std::shared_ptr<Listener> listener_ = std::make_shared<Listener>();
  EncodeEvent encode_ = Describe;
  WatchHub hub_{{.scheduler = scheduler_,
                 .store = [this] { return WatchedStore{.history = history_, .state = state_}; },
                 .encode = [this](const Event& event) { return encode_(event); }}};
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
