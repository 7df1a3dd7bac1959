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
#include "etcd/rows_testing.h"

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
      heard += " " + event->bytes;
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
  bool Offer(WatchNotification notification) override {
    if (refuses && refuses()) {
      return has_room = false;
    }
    return WatchReceiver::Offer(std::move(notification));
  }
  bool HasRoom() const override { return has_room; }
  std::string Heard() { return std::exchange(heard, {}); }

  std::string heard;
  bool has_room = true;
  std::function<bool()> refuses;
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
      bytes += row ? row->value.size() : 0;
      if (row && bytes > bytes_max && !values.empty()) {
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
  const void* identity_ = nullptr;
  std::function<std::string(const Event&)> encode_ = Describe;
  WatchHub hub_{{.scheduler = scheduler_,
                 .store =
                     [this] {
                       return WatchedStore{
                           .history = history_, .state = state_, .identity = identity_};
                     },
                 .encode = [this](const Event& event) { return EncodedEvent{encode_(event)}; }}};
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

TEST_F(WatchHubTest, NeedsNoDiskForNewValuesOrRecentOldOnes) {
  Put("a", "0");
  Flush();
  Watch(1, "a");
  WatchPrevious(2, "b");
  Settle();
  Put("a", "1");
  Put("b", "2");
  Put("b", "3");
  Delete("b");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@3\n2: b=2@4 b=3<2@5 -b<3@6\n");
  EXPECT_EQ(disk_.waits, 0);
}

TEST_F(WatchHubTest, DeliversEventsThatWereFlushedBeforeTheFeedRan) {
  const WatcherPointer watcher = WatchPrevious(1, "a");
  Settle();
  Put("a", "1");
  Put("a", "2");
  Flush();
  hub_.AskProgress(listener_, {watcher}, 1);
  scheduler_->HoldLane(WatchHub::kFetchLane, true);
  Settle();
  EXPECT_EQ(disk_.waits, 0);
  scheduler_->HoldLane(WatchHub::kFetchLane, false);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@2 a=2<1@3\n-1: progress 3\n");
}

TEST_F(WatchHubTest, AHangingReadDelaysNoOtherWatcher) {
  Put("a", "0");
  Put("b", "0");
  Flush();
  WatchPrevious(1, "a");
  Watch(2, "a");
  WatchPrevious(3, "b");
  Settle();
  disk_.during_next_wait = [this] {
    Put("a", "2");
    Settle();
    Put("b", "3");  // Needs the disk too.
    Settle();
    EXPECT_EQ(listener_->Heard(), "2: a=1@4\n2: a=2@5\n3: b=3<0@6\n");
  };
  Put("a", "1");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1<0@4\n1: a=2<1@5\n");
}

TEST_F(WatchHubTest, ANewWatcherReadsItsHistoryOffTheFeed) {
  Put("a", "0");
  Put("a", "1");
  Flush();
  Put("b", "2");
  disk_.during_next_wait = [this] {
    Put("b", "3");
    Settle();
    EXPECT_EQ(listener_->Heard(), "2: b=2@4\n2: b=3@5\n");
  };
  Watch(1, "a", {}, 2);
  Watch(2, "b", {}, 4);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=0@2 a=1@3\n");
}

TEST_F(WatchHubTest, CatchingUpDoesNotDelayPreviousValues) {
  Put("a", "0");
  for (int i = 0; i < 1'000; ++i) {
    Put("b", "0");
  }
  Flush();
  scheduler_->HoldLane(WatchHub::kCatchUpLane, true);
  const WatcherPointer far_back = Watch(1, "a", {}, 2);
  WatchPrevious(2, "a");
  Put("a", "1");
  hub_.AskProgress(listener_, {far_back}, 1);
  Settle();
  EXPECT_EQ(listener_->Heard(), "2: a=1<0@1003\n");
  scheduler_->HoldLane(WatchHub::kCatchUpLane, false);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=0@2\n1: a=1@1003\n");
}

TEST_F(WatchHubTest, WatchersShareOneWaitForTheirPreviousValues) {
  constexpr int kKeys = 100;
  for (int i = 0; i < kKeys; ++i) {
    Put(std::to_string(i), std::string(1'000, '0'));
  }
  Flush();
  Put("x", "");
  for (int i = 0; i < kKeys; ++i) {
    WatchPrevious(i, std::to_string(i));
    WatchPrevious(kKeys + i, kOpen, kOpen);
  }
  Settle();
  int encoded = 0;
  encode_ = [&encoded](const Event& event) { return ++encoded, Describe(event); };
  for (int i = 0; i < kKeys; ++i) {
    Put(std::to_string(i), std::string(1'000, '1'));
  }
  Settle();
  EXPECT_EQ(std::ranges::count(listener_->Heard(), '<'), kKeys + kKeys * kKeys);
  EXPECT_EQ(disk_.waits, 1);
  EXPECT_EQ(encoded, kKeys);
}

TEST_F(WatchHubTest, BoundsWhatItReadsAheadAndSendsAtOnce) {
  constexpr std::size_t kValueBytes = 300 << 10;
  constexpr int kKeys = 40;
  for (int i = 0; i < kKeys; ++i) {
    Put(std::to_string(i), std::string(kValueBytes, '0'));
  }
  Flush();
  WatchPrevious(1, kOpen, kOpen);
  Settle();
  encode_ = [](const Event& event) { return std::string(event.previous.value().value); };
  std::size_t events = 0;
  listener_->on_take = [&](const WatchNotification& notification) {
    EXPECT_LE(notification.events.size(), 4u);
    events += notification.events.size();
    listener_->has_room = false;
  };
  for (int i = 0; i < kKeys; ++i) {
    Put(std::to_string(i), "small");
  }
  Settle();
  EXPECT_EQ(events, EventReader::kReadAheadBytesMax / kValueBytes);
  while (!std::exchange(listener_->has_room, true)) {
    hub_.NoteRoom();
    Settle();
  }
  EXPECT_EQ(events, std::size_t{kKeys});
  EXPECT_LE(disk_.most_bytes, EventReader::kReadAheadBytesMax);
}

TEST_F(WatchHubTest, ReadsOnWhileTheClientSendsAndThenYields) {
  constexpr std::size_t kEventBytes = 16 << 10;
  constexpr int kKeys = 700;
  for (int i = 0; i < kKeys; ++i) {
    Put(std::to_string(i), "0");
  }
  Flush();
  Put("x", "");
  WatchPrevious(1, kOpen, kOpen);
  Settle();
  encode_ = [](const Event&) { return std::string(kEventBytes, 'e'); };
  std::map<int, std::size_t> events_by_wait;
  listener_->on_take = [&](const WatchNotification& notification) {
    events_by_wait[disk_.waits] += notification.events.size();
  };
  disk_.during_next_wait = [this] { scheduler_->HoldLane(WatchHub::kFeedLane, true); };
  for (int i = 0; i < kKeys; ++i) {
    Put(std::to_string(i), "1");
  }
  Settle();
  using Counts = std::map<int, std::size_t>;
  EXPECT_EQ(events_by_wait, (Counts{{1, 128}, {2, 128}, {3, 128}, {4, 128}}));  // 8 MiB.
  events_by_wait.clear();
  scheduler_->HoldLane(WatchHub::kFeedLane, false);
  Settle();
  EXPECT_EQ(events_by_wait, (Counts{{5, 128}, {6, 60}}));
}

TEST_F(WatchHubTest, WaitingForTheDiskSurvivesACompaction) {
  Put("a", "0");
  Flush();
  WatchPrevious(1, "a");
  Settle();
  scheduler_->HoldLane(WatchHub::kFetchLane, true);
  for (const char* value : {"1", "2"}) {
    Put("a", value);
    Settle();
  }
  Compact();
  scheduler_->HoldLane(WatchHub::kFetchLane, false);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1<0@3\n1: a=2<1@4\n");
  EXPECT_FALSE(history_->IsPinned(state_.sequence - 1));
}

TEST_F(WatchHubTest, AFullReceiverPinsNoHistory) {
  Put("a", "0");
  Flush();
  WatchPrevious(1, "a");
  Settle();
  listener_->has_room = false;
  Put("a", "1");
  Put("a", "2");
  Settle();
  EXPECT_FALSE(history_->IsPinned(state_.sequence));
  Compact();
  listener_->has_room = true;
  hub_.NoteRoom();
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: compacted 4\n");
}

TEST_F(WatchHubTest, ProgressWaitsForTheDiskAndPrecedesLaterEvents) {
  Put("a", "0");
  Flush();
  const std::vector<WatcherPointer> both = {WatchPrevious(1, "a"), Watch(2, "b")};
  Settle();
  scheduler_->HoldLane(WatchHub::kFetchLane, true);
  Put("a", "1");
  hub_.AskProgress(listener_, both, 1);
  Settle();
  Put("b", "2");
  hub_.AskProgress(listener_, both, 2);
  Settle();
  EXPECT_EQ(listener_->Heard(), "");
  scheduler_->HoldLane(WatchHub::kFetchLane, false);
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1<0@3\n-1: progress 3\n2: b=2@4\n-1: progress 4\n");
}

TEST_F(WatchHubTest, RemovingTheWatcherThatWaitsEndsThePause) {
  Put("a", "0");
  Flush();
  const std::vector<WatcherPointer> both = {WatchPrevious(1, "a"), Watch(2, "b")};
  Settle();
  scheduler_->HoldLane(WatchHub::kFetchLane, true);
  Put("a", "1");
  hub_.AskProgress(listener_, both, 1);
  Settle();
  Put("b", "2");
  hub_.Remove(*both.front());
  Settle();
  EXPECT_EQ(listener_->Heard(), "-1: progress 3\n2: b=2@4\n");
  scheduler_->HoldLane(WatchHub::kFetchLane, false);
  Settle();
  EXPECT_EQ(listener_->Heard(), "");
  EXPECT_FALSE(history_->IsPinned(state_.sequence - 1));
}

TEST_F(WatchHubTest, AFailedReadEndsOnlyTheWatchThatNeedsIt) {
  Put("a", "0");
  Flush();
  WatchPrevious(1, "a");
  Watch(2, "a");
  Settle();
  disk_.is_broken = true;
  Put("a", "1");
  Settle();
  EXPECT_EQ(listener_->Heard(), "2: a=1@3\n1: failed\n");
  EXPECT_EQ(hub_.watcher_count(), 1);
}

TEST_F(WatchHubTest, ContinuesInTheStoreThatReplacesAClosedOne) {
  Put("a", "0");
  WatchPrevious(1, "a");
  Settle();
  Flush();
  disk_.during_next_wait = [this] {
    disk_.is_broken = true;
    identity_ = this;
    disk_.during_next_wait = [this] { disk_.is_broken = false; };
  };
  Put("a", "1");
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1<0@3\n");
  EXPECT_EQ(identity_, this);
}

TEST_F(WatchHubTest, ReadsRefusedEventsAgain) {
  Watch(1, "a");
  Settle();
  listener_->refuses = [offers = 0]() mutable { return ++offers <= 3; };
  for (const char* value : {"1", "2", "3"}) {  // In the feed, from memory, and from disk.
    Put("a", value);
    if (*value == '3') {
      Flush();
    }
    Settle();
    EXPECT_EQ(listener_->Heard(), "");
    listener_->has_room = true;
    hub_.NoteRoom();
  }
  Settle();
  EXPECT_EQ(listener_->Heard(), "1: a=1@2 a=2@3 a=3@4\n");
}

TEST_F(WatchHubTest, ManyWatchersOfOneKeyGetShorterBatches) {
  for (int id = 0; id < 2'000; ++id) {
    Watch(id, "a");
  }
  Settle();
  std::vector<std::size_t> batches;
  listener_->on_take = [&batches](const WatchNotification& notification) {
    if (notification.watch == 0) {
      batches.push_back(notification.events.size());
    }
  };
  for (int i = 0; i < 510; ++i) {
    Put("a", "");
  }
  Settle();
  EXPECT_EQ(batches, (std::vector<std::size_t>{500, 10}));
}

TEST_F(WatchHubTest, AWatcherKeepsLittleForEventsThatAlternateWithOthers) {
  const WatcherPointer last = Watch(3, "c", kOpenEnd);
  Watch({.id = 1, .key = "a", .start = 2, .wants_deletes = false});
  Watch(2, "b", "c");
  Watch({.id = 4, .key = "a", .start = 2, .wants_puts = false});
  Settle();
  std::string expected[] = {"1:", "2:", "3:"};
  for (int round = 0; round < 100; ++round) {
    for (const char* key : {"a", "b", "c"}) {
      Put(key, "v");
      expected[*key - 'a'] += std::string(" ") + key + "=v@" + std::to_string(state_.revision);
    }
    Delete("a");
  }
  listener_->on_take = [&last](const WatchNotification&) { EXPECT_LE(last->pending.size(), 32U); };
  Settle();
  const std::string heard = listener_->Heard();
  EXPECT_EQ(heard.substr(0, heard.find("\n4:")),
            expected[0] + "\n" + expected[1] + "\n" + expected[2]);
}

// Several watchers of one stream, while anything may happen during a read.
class RandomWatchTest : public WatchHubTest, public testing::WithParamInterface<std::uint64_t> {
 protected:
  struct Expected {
    WatcherPointer watcher;
    std::map<std::uint64_t, std::string> events;  // Not yet delivered, by revision.
  };

  void Change() {
    const std::string key(1, static_cast<char>('a' + random_.Below(6)));
    std::string& stored = values_[key];
    const std::string before = stored.substr(0, 3);
    const bool is_delete = !before.empty() && random_.OneIn(4);
    stored = is_delete ? "" : std::to_string(100 + random_.Below(900));
    is_delete ? Delete(key) : Put(key, stored + std::string(random_.Below(2) * 300, '.'));
    const std::string change = is_delete ? "-" + key : key + "=" + stored;
    for (Expected& each : expected_) {
      const WatchRequest& request = each.watcher->request;
      if (key >= request.key && key < request.end) {
        std::string& event = each.events[state_.revision];
        event = change;
        event += request.wants_previous && !before.empty() ? "<" + before : "";
        event += "@" + std::to_string(state_.revision);
      }
    }
  }

  void Check(const WatchNotification& notification) {
    if (notification.watch == kAllWatches) {
      ++answers_;
      EXPECT_GE(notification.revision, std::max(last_delivered_, notification.question));
      for (const Expected& each : expected_) {
        EXPECT_TRUE(each.events.empty() || each.events.begin()->first > notification.revision);
      }
      return;
    }
    auto& events = expected_.at(static_cast<std::size_t>(notification.watch)).events;
    EXPECT_FALSE(notification.events.empty());
    for (const SharedEvent& event : notification.events) {
      ASSERT_FALSE(events.empty()) << event->bytes;
      EXPECT_EQ(event->bytes, events.begin()->second);
      EXPECT_LE(events.begin()->first, notification.revision);
      last_delivered_ = std::max(last_delivered_, events.begin()->first);
      events.erase(events.begin());
    }
  }

  void Step() {
    switch (random_.Below(12)) {
      case 0: return Flush();
      case 1: return Ask();
      case 2: return has_slow_client_ ? ToggleRoom() : Compact();
      case 3:
        disk_.during_next_wait = [this] {
          for (std::uint64_t steps = random_.Below(20); steps > 0; --steps) {
            Step();
          }
        };
        return;
      default: random_.OneIn(2) ? Change() : static_cast<void>(scheduler_->RunOne());
    }
  }
  void Ask() {
    std::vector<WatcherPointer> watchers;
    watchers.reserve(expected_.size());
    for (const Expected& each : expected_) {
      watchers.push_back(each.watcher);
    }
    ++questions_;
    hub_.AskProgress(listener_, watchers, state_.revision);
  }
  void ToggleRoom() {
    listener_->has_room = !listener_->has_room;
    hub_.NoteRoom();
  }

  Random random_{GetParam()};
  const bool has_slow_client_ = GetParam() % 2 == 0;
  std::map<std::string, std::string> values_;
  std::vector<Expected> expected_;
  std::uint64_t last_delivered_ = 0;
  int questions_ = 0;
  int answers_ = 0;
};

TEST_P(RandomWatchTest, DeliversEveryEventOnceAndTrueProgress) {
  listener_->on_take = [this](const WatchNotification& notification) { Check(notification); };
  for (std::int64_t id = 0; id < 5; ++id) {
    const char first = static_cast<char>('a' + id);
    expected_.push_back({.watcher = Watch({.id = id,
                                           .key = {first},
                                           .end = {static_cast<char>(first + 2)},
                                           .start = 2,
                                           .wants_previous = id != 2}),
                         .events = {}});
  }
  Settle();
  for (int step = 0; step < 400 && !HasFailure(); ++step) {
    Step();
  }
  disk_.during_next_wait = nullptr;
  listener_->has_room = true;
  hub_.NoteRoom();
  Settle();
  for (const Expected& each : expected_) {
    EXPECT_TRUE(each.events.empty());
  }
  EXPECT_TRUE(has_slow_client_ || answers_ == questions_) << answers_ << " of " << questions_;
  EXPECT_GT(disk_.waits, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomWatchTest, testing::Range<std::uint64_t>(1, 21));

}  // namespace
}  // namespace firn::etcd::watch_hub_test
