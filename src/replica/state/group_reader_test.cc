// SPDX-License-Identifier: Apache-2.0
// How often applying waits for the disk when the rows of its commands are not cached.
#include "replica/state/group_reader.h"

#include <gtest/gtest.h>

#include <deque>

#include "replica/client_testing.h"
#include "replica/state/state_machine_testing.h"

namespace firn::group_reader_test {
namespace {

constexpr int kKeys = 2'000;
constexpr int kCommands = 40;  // Each meets a page of its own.

std::string KeyOf(int number) { return "key" + std::to_string(10'000 + number); }

// Updates of keys all over a store.
class Updates {
 public:
  explicit Updates(Command::Kind kind) : kind_(kind) {}

  std::vector<Command> Make(int first, int step) {
    std::vector<Command> commands;
    for (int number = first; number < kKeys; number += step) {
      const std::string& key = texts_.emplace_back(KeyOf(number));
      std::string value;
      while (value.size() < 200) {
        value += std::to_string(random_.Next());
      }
      if (kind_ == Command::Kind::kEtcd) {
        const etcd::Txn txn = TxnWith({etcd::Put{.key = key, .value = value}});
        commands.push_back({.kind = kind_, .operations = texts_.emplace_back(etcd::Encode(txn))});
      } else {
        commands.push_back(WriteOf(texts_.emplace_back(PutOf(key, value)), {},
                                   {.kind = Condition::Kind::kAbsent, .key = key}));
      }
    }
    return commands;
  }

 private:
  const Command::Kind kind_;
  Random random_{1};
  std::deque<std::string> texts_;
};

TEST(GroupReader, OverlapsTheDiskReadsOfAllCommands) {
  for (const Command::Kind kind : {Command::Kind::kEtcd, Command::Kind::kWrite}) {
    Options options = ReplicaOptions();
    options.table_bytes = 1 << 20;
    Replayer replica(1, options);
    LogWriter log;
    Updates updates(kind);
    replica.Apply(log.Group(updates.Make(0, 1)));
    replica.engine().Flush().value();
    replica.engine().CompactRange({}).value();
    Random random(1);
    replica.Crash({}, random);
    replica.engine().Get(KeyOf(0), {}).value();
    SimulatedPageCache& disk = replica.files().page_cache();
    disk.Drop();
    disk.TakeCounts();

    const auto apply = [&] {
      return replica.machine().Apply(log.Group(updates.Make(1, kKeys / kCommands))).value();
    };
    EXPECT_TRUE(apply().has_read_disk);
    const SimulatedPageCache::Counts counts = disk.TakeCounts();
    EXPECT_GE(counts.device_bytes, kCommands * SimulatedPageCache::kPageBytes);
    EXPECT_LE(counts.rounds, kCommands / 5);
    EXPECT_FALSE(apply().has_read_disk);
  }
}

TEST(RowPrefetcher, LoadsRowsBeforeTheirEntryIsApplied) {
  TestCluster cluster(1, 1);
  TestReplica& node = ElectLeader(cluster);
  Updates updates(Command::Kind::kEtcd);
  const auto submit = [&](int first, int step) {
    for (const Command& command : updates.Make(first, step)) {
      node.Submit(command, false, [](const CommandReply&) {});
    }
    cluster.Steps(20);
  };
  submit(0, 1);
  node.machine().engine().Flush().value();
  node.Stop();
  node.Start();
  ElectLeader(cluster);
  const auto is_cached = [&](int number) {
    return node.machine().engine().GetInMemory(etcd::KeyRowName(KeyOf(number))).value().has_value();
  };
  submit(0, kKeys);
  ASSERT_FALSE(is_cached(kKeys / 2));

  node.apply_idle = 100;
  const LogIndex applied = node.driver().applied();
  submit(kKeys / 2, kKeys);
  ASSERT_EQ(node.driver().applied(), applied);
  EXPECT_TRUE(is_cached(kKeys / 2));
}

}  // namespace
}  // namespace firn::group_reader_test
