// SPDX-License-Identifier: Apache-2.0
//
// Counts what watches read from a real engine, whose disk is simulated.
#include "replica/state/historical_reader.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/thread_scheduler.h"
#include "etcd/watch_hub.h"
#include "replica/client_testing.h"
#include "replica/state/state_machine_testing.h"

namespace firn::historical_reader_test {
namespace {

constexpr std::size_t kPodBytes = 6'000;

std::string PodKey(int number) { return "pods/" + std::to_string(100'000 + number); }
std::string PodValue(int number, int version) {
  return std::to_string(number) + "." + std::to_string(version) + std::string(kPodBytes, ' ');
}
std::string Shown(std::string_view value) { return std::string(value.substr(0, value.find(' '))); }

class Recorder final : public etcd::WatchReceiver {
 public:
  void Take(etcd::WatchNotification notification) override {
    for (const etcd::SharedEvent& event : notification.events) {
      events.push_back(event->bytes);
    }
  }
  bool HasRoom() const override { return true; }

  std::vector<std::string> events;
};

class HistoryReads : public testing::TestWithParam<int> {
 protected:
  static constexpr int kUpdates = 60;

  static Options WithMemory(std::size_t bytes) {
    Options options;
    options.wal = false;
    options.compression = Compression::kNone;
    options.auto_compaction = false;
    options.memory_budget_bytes = bytes;
    options.memtable_bytes = bytes / 4;
    return options;
  }

  explicit HistoryReads(std::size_t memory_bytes = 64 << 20)
      : replica_(1, WithMemory(memory_bytes)) {
    Write(GetParam(), 1, 0);
    replica_.engine().Flush().value();
  }

  // Writes `count` pods, `step` apart, each in its own revision.
  void Write(int count, int step, int version) {
    std::vector<std::string> encoded;
    for (int i = 0; i < count; ++i) {
      const std::string key = PodKey(i * step);
      const std::string value = PodValue(i * step, version);
      etcd::Txn txn;
      txn.success = {{etcd::Put{.key = key, .value = value}}};
      encoded.push_back(etcd::Encode(etcd::Command(txn)));
    }
    std::vector<Command> commands;
    commands.reserve(encoded.size());
    for (const std::string& bytes : encoded) {
      commands.push_back({.kind = Command::Kind::kEtcd, .operations = bytes});
    }
    replica_.Apply(log_.Group(commands));
    hub_.NoteRevision();
  }
  void Update(int version) { Write(kUpdates, GetParam() / kUpdates, version); }

  void Watch(std::uint64_t start, bool wants_previous) {
    hub_.Add(recorder_,
             {.key = "pods/", .end = "pods0", .start = start, .wants_previous = wants_previous});
  }
  // Returns what the hub reads until it is idle.
  SimulatedPageCache::Counts Deliver() {
    replica_.files().page_cache().Drop();
    replica_.files().page_cache().TakeCounts();
    scheduler_->RunUntilIdle();
    return replica_.files().page_cache().TakeCounts();
  }
  void ExpectUpdates(int versions, bool with_previous) {
    std::vector<std::string> expected;
    for (int version = 1; version <= versions; ++version) {
      for (int i = 0; i < kUpdates; ++i) {
        const int number = i * (GetParam() / kUpdates);
        expected.push_back(Shown(PodValue(number, version)) +
                           (with_previous ? "<" + Shown(PodValue(number, version - 1)) : ""));
      }
    }
    EXPECT_EQ(recorder_->events, expected);
  }
  const etcd::StoreState& state() { return replica_.machine().state().etcd; }
  std::shared_ptr<const etcd::History> history() {
    return std::make_shared<EtcdHistory>(replica_.machine().shared_engine(), *scheduler_);
  }

  Replayer replica_;
  LogWriter log_;
  std::shared_ptr<Recorder> recorder_ = std::make_shared<Recorder>();
  std::shared_ptr<SteppedScheduler> scheduler_ = std::make_shared<SteppedScheduler>(1);
  etcd::WatchHub hub_{
      {.scheduler = scheduler_,
       .store = [this] { return etcd::WatchedStore{.history = history(), .state = state()}; },
       .encode =
           [](const etcd::Event& event) {
             return etcd::EncodedEvent{Shown(event.key.value) +
                                       (event.previous ? "<" + Shown(event.previous->value) : "")};
           }}};
};

TEST_P(HistoryReads, NewValuesNeedNoDisk) {
  Watch(state().revision + 1, false);
  scheduler_->RunUntilIdle();
  Update(1);
  EXPECT_EQ(Deliver().device_bytes, 0u);
  ExpectUpdates(1, false);
}

TEST_P(HistoryReads, PreviousValuesAreReadTogether) {
  Watch(state().revision + 1, true);
  scheduler_->RunUntilIdle();
  Update(1);
  const SimulatedPageCache::Counts read = Deliver();
  ExpectUpdates(1, true);
  EXPECT_LE(read.rounds, 8u);
  EXPECT_GE(read.device_bytes, kUpdates * kPodBytes);
  EXPECT_LE(read.device_bytes, kUpdates * kPodBytes * 3);
}

TEST_P(HistoryReads, AReplayReadsAllVersionsTogether) {
  const std::uint64_t start = state().revision + 1;
  for (int version = 1; version <= 3; ++version) {
    Update(version);
  }
  replica_.engine().Flush().value();
  Watch(start, true);
  const SimulatedPageCache::Counts read = Deliver();
  ExpectUpdates(3, true);
  EXPECT_LE(read.rounds, 20u);
}

TEST_P(HistoryReads, ReturnsTheLeadingRowsThatFit) {
  const std::uint64_t before = state().sequence;
  Update(1);  // Rows in memory are read first, and must not displace earlier ones.
  std::vector<etcd::History::RowAt> rows;
  for (const std::uint64_t sequence : {before, state().sequence, state().sequence, before}) {
    rows.push_back({.name = etcd::ValueRowName(PodKey(0)), .sequence = sequence});
  }
  const std::unique_ptr<etcd::RowReader> pin = history()->At(before);
  replica_.files().page_cache().Drop();
  using Values = etcd::History::Values;
  EXPECT_TRUE(history()->ReadTogether(rows, kPodBytes * 5 / 2).value() ==
              (Values{PodValue(0, 0), PodValue(0, 1)}));
  EXPECT_TRUE(history()->ReadTogether(rows, 1).value() == Values{PodValue(0, 0)});
  EXPECT_EQ(history()->ReadTogether(rows, kPodBytes * 5).value().size(), rows.size());
}

TEST_P(HistoryReads, ThreadsShareTheRowsAndKeepTheirOrder) {
  std::vector<etcd::History::RowAt> rows;
  etcd::History::Values all;
  for (int i = 0; i < 300; ++i) {
    const int pod = i % (GetParam() + 1);  // The last one does not exist.
    rows.push_back({.name = etcd::ValueRowName(PodKey(pod)), .sequence = state().sequence});
    all.push_back(pod < GetParam() ? std::optional(PodValue(pod, 0)) : std::nullopt);
  }
  const std::unique_ptr<etcd::RowReader> pin = history()->At(state().sequence);
  const std::shared_ptr<Scheduler> threads = MakeThreadScheduler(4);
  SteppedScheduler busy(1, 4);  // Its helpers come too late.
  for (Scheduler* scheduler : std::initializer_list<Scheduler*>{threads.get(), &busy}) {
    const EtcdHistory shared(replica_.machine().shared_engine(), *scheduler);
    for (const std::size_t fit : {0U, 1U, 100U, 1'000U}) {
      const auto values = shared.ReadTogether(rows, fit * (kPodBytes + 10)).value();
      const auto found = static_cast<std::size_t>(
          std::ranges::count_if(values, [](const auto& value) { return value.has_value(); }));
      EXPECT_LE(found, std::max<std::size_t>(fit, 1));
      EXPECT_GE(values.size(), std::clamp<std::size_t>(fit * 9 / 10, 1, rows.size()));
      EXPECT_TRUE(std::equal(values.begin(), values.end(), all.begin()));
    }
  }
  busy.RunUntilIdle();
}

TEST_P(HistoryReads, CachesKeyRowsButNoValues) {
  const std::string large(300'000, 'v');  // Two chunks.
  const std::string put =
      etcd::Encode(etcd::Command(TxnWith({etcd::Put{.key = "large", .value = large}})));
  replica_.Apply(log_.Group({{.kind = Command::Kind::kEtcd, .operations = put}}));
  replica_.engine().Flush().value();
  const auto in_memory = history()->InMemoryAt(state().sequence);
  for (const auto& [key, value] : {std::pair(PodKey(0), PodValue(0, 0)), {"large", large}}) {
    const std::vector<etcd::History::RowAt> rows = {{etcd::KeyRowName(key), state().sequence},
                                                    {etcd::ValueRowName(key), state().sequence}};
    EXPECT_TRUE(history()->ReadTogether(rows, SIZE_MAX).value().back() == value);
    EXPECT_TRUE(in_memory->Get(rows[0].name).has_value()) << key;
    EXPECT_FALSE(in_memory->Get(rows[1].name).has_value()) << key;
  }
}

INSTANTIATE_TEST_SUITE_P(Pods, HistoryReads, testing::Values(60, 600));

class HistoryReadsInLittleMemory : public HistoryReads {
 protected:
  HistoryReadsInLittleMemory() : HistoryReads(4 << 20) {}
};

// Each round reads several times as much as the cache holds. A full cache admits a block at its
// second miss, so each row is read twice.
TEST_P(HistoryReadsInLittleMemory, ValuesEvictNoKeyRows) {
  constexpr int kRounds = 5;
  const std::unique_ptr<etcd::RowReader> pin = history()->At(state().sequence);
  const std::string key_row = etcd::KeyRowName(PodKey(0));
  const auto count_evictions = [&](const auto& read_value) {
    int evictions = 0;
    for (int round = 0; round < kRounds; ++round) {
      EXPECT_TRUE(pin->Get(key_row).value());
      EXPECT_TRUE(pin->Get(key_row).value());
      for (int i = round; i < GetParam(); i += kRounds) {
        for (int read = 0; read < 2; ++read) {
          EXPECT_TRUE(read_value(etcd::ValueRowName(PodKey(i))) == PodValue(i, 0));
        }
      }
      evictions += history()->InMemoryAt(state().sequence)->Get(key_row).has_value() ? 0 : 1;
    }
    return evictions;
  };
  EXPECT_EQ(count_evictions([&](const std::string& name) {
              const etcd::History::RowAt row{.name = name, .sequence = state().sequence};
              return history()->ReadTogether({&row, 1}, 1).value().front();
            }),
            0);
  EXPECT_EQ(count_evictions([&](const std::string& name) { return pin->Get(name).value()->value; }),
            kRounds);
}

INSTANTIATE_TEST_SUITE_P(Pods, HistoryReadsInLittleMemory, testing::Values(1'500));

}  // namespace
}  // namespace firn::historical_reader_test
