// SPDX-License-Identifier: Apache-2.0
//
// How the state machine applies etcd commands.

#include <gtest/gtest.h>

#include "etcd/key_counts.h"
#include "replica/state/state_machine_testing.h"

namespace firn::state_machine_etcd_test {
namespace {

etcd::Txn PutTxn(std::string_view key, std::string_view value) {
  etcd::Txn txn;
  txn.success = {{etcd::Put{.key = key, .value = value}}};
  return txn;
}

class EtcdCommands : public StateMachineTest {
 protected:
  etcd::TxnResult Run(const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    const Outcome outcome = ApplyOne({.kind = Command::Kind::kEtcd, .operations = bytes});
    return etcd::DecodeResult(outcome.details).value();
  }
  // The key's value at a retained revision; "-" if it was absent.
  std::string In(std::string_view key, std::uint64_t revision) {
    const TracedRead row = replica_.engine().Get(etcd::HistoryRowName(revision), {}).value();
    const std::optional<Snapshot> past = replica_.engine().SnapshotAt(row.sequence);
    if (!row.value || !past) {
      return "gone";
    }
    const TracedRead state =
        replica_.engine().Get(etcd::KeyRowName(key), {.snapshot = &*past}).value();
    return state.value ? std::string(etcd::DecodeKeyRow(*state.value).value().value) : "-";
  }
};

TEST_F(EtcdCommands, SeeEarlierCommandsInTheirEntry) {
  etcd::Txn second;
  second.compares = {{.keys = {.key = "a"},
                      .target = etcd::Compare::Target::kValue,
                      .relation = etcd::Compare::Relation::kEqual,
                      .number = 0,
                      .value = "1"}};
  second.success = {{etcd::Delete{.keys = {.key = "a", .end = "c"}}}};
  const std::string one = etcd::Encode(etcd::Command(PutTxn("a", "1")));
  const std::string two = etcd::Encode(etcd::Command(PutTxn("b", "2")));
  const std::string three = etcd::Encode(etcd::Command(second));
  const std::string other = PutOf("a", "of firn.v1");
  const std::vector<Outcome> outcomes =
      replica_.Apply(log_.Group({{.kind = Command::Kind::kEtcd, .operations = one},
                                 WriteOf(other),
                                 {.kind = Command::Kind::kEtcd, .operations = two},
                                 {.kind = Command::Kind::kEtcd, .operations = three}}));
  const etcd::TxnResult result = etcd::DecodeResult(outcomes.at(3).details).value();
  EXPECT_EQ(result.revision, 4u);
  EXPECT_EQ(result.operations.at(0).deleted, 2u);
  EXPECT_EQ(Get("a"), "of firn.v1") << "they have a keyspace of their own";
  EXPECT_EQ(In("a", 2), "1");
  EXPECT_EQ(In("b", 2), "-");
  EXPECT_EQ(In("b", 3), "2");
  EXPECT_EQ(In("a", 4), "-");
}

TEST_F(EtcdCommands, KeepUncompactedRevisionsAcrossCrashes) {
  Random random(7);
  std::vector<LogEntry> log;
  auto run = [&](const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    log.push_back(log_.Group({{.kind = Command::Kind::kEtcd, .operations = bytes}}));
    return etcd::DecodeResult(replica_.Apply(log.back()).at(0).details).value();
  };
  std::map<std::uint64_t, std::string> values;  // Values of "key", by revision.
  std::uint64_t compacted = 0;
  for (std::uint64_t i = 0; i < 3'000; ++i) {
    const std::string value = std::to_string(i) + std::string(random.Below(100), 'v');
    values[run(PutTxn("key", value)).revision] = value;
    if (random.OneIn(200)) {
      compacted = values.rbegin()->first - random.Below(std::min<std::uint64_t>(i, 50) + 1);
      run(etcd::Compact{.revision = static_cast<std::int64_t>(compacted)});
    }
    if (random.OneIn(300)) {
      replica_.Crash(log, random);
    }
    if (random.OneIn(20)) {
      const auto at =
          std::next(values.begin(), static_cast<std::ptrdiff_t>(random.Below(values.size())));
      if (at->first >= compacted) {
        ASSERT_EQ(In("key", at->first), at->second) << at->first;
      }
    }
  }
  EXPECT_EQ(replica_.machine().state().etcd.revision, 3'001u);
}

TEST_F(EtcdCommands, CompactionFreesTheLogOfKeyCounts) {
  Run(PutTxn("first", ""));
  const etcd::KeyCounts& counts = *replica_.machine().key_counts();
  const std::size_t with_one_change = counts.memory_bytes();
  for (int i = 0; i < 50; ++i) {
    Run(PutTxn("key" + std::to_string(i), ""));
  }
  const auto last = static_cast<std::int64_t>(Run(PutTxn("final", "")).revision);
  Run(etcd::Compact{.revision = last - 1});
  EXPECT_EQ(counts.memory_bytes(), with_one_change);
}

// History that log replay needs must survive an etcd compaction that is not flushed yet.
TEST_F(EtcdCommands, ReplayAfterHistoryAndTableCompactions) {
  Random random(7);
  std::vector<LogEntry> log;
  const auto run = [&](const etcd::Command& command) {
    const std::string bytes = etcd::Encode(command);
    log.push_back(log_.Group({{.kind = Command::Kind::kEtcd, .operations = bytes}}));
    replica_.Apply(log.back());
  };
  for (int i = 0; i < 40; ++i) {
    run(PutTxn("key", std::to_string(i)));
  }
  replica_.engine().Flush().value();
  run(etcd::Compact{.revision = 10});
  run(etcd::Compact{.revision = 30});
  replica_.engine().CompactLevel(0).value();
  replica_.Crash(log, random);
  EXPECT_EQ(replica_.machine().state().etcd.compacted, 30);
  EXPECT_EQ(In("key", 30), "28");
  replica_.engine().Flush().value();  // Now the history may be dropped.
  replica_.engine().CompactRange({}).value();
  EXPECT_FALSE(replica_.engine().Get(etcd::HistoryRowName(29), {}).value().value);
  EXPECT_EQ(In("key", 30), "28");
}

}  // namespace

}  // namespace firn::state_machine_etcd_test
