// SPDX-License-Identifier: Apache-2.0
#include "replica/state/read_retry.h"

#include <gtest/gtest.h>

#include "replica/state/state_machine_testing.h"

namespace firn::read_retry_test {
namespace {

constexpr int kKeys = 60;

std::string KeyOf(int number) { return "key" + std::to_string(1000 + number); }

std::string EtcdCommandOf(etcd::Operation operation) {
  etcd::Txn txn;
  txn.success = {std::move(operation)};
  return etcd::Encode(etcd::Command(txn));
}

// A replica whose rows are all in tables, and whose cache is empty.
class ColdReplica {
 public:
  ColdReplica() {
    Random random(1);
    session_ = replica.Apply(log_.Group({{.kind = Command::Kind::kOpenSession}})).at(0).revision;
    for (int number = 0; number < kKeys; ++number) {
      std::string value;
      while (value.size() < 200) {
        value += std::to_string(random.Next());
      }
      const std::string key = KeyOf(number);
      const std::string put = EtcdCommandOf({etcd::Put{.key = key, .value = value}});
      const RequestTag tag{session_, static_cast<std::uint64_t>(number) + 1};
      replica.Apply(log_.Group(
          {{.kind = Command::Kind::kEtcd, .operations = put}, WriteOf(PutOf(key, value), tag)}));
    }
    replica.engine().Flush().value();
    replica.Crash({}, random);
  }

  // Reads by name, by range and in the session table, each after an earlier command's write.
  LogEntry NextEntry() {
    const std::string key = KeyOf(kKeys / 2);
    const std::string put = PutOf(key, "new");
    const std::string deletion = EtcdCommandOf({etcd::Delete{.keys = {.key = "k", .end = "l"}}});
    return log_.Group(
        {WriteOf(put, {session_, kKeys + 1}, {.kind = Condition::Kind::kAbsent, .key = key}),
         WriteOf(put, {session_, 1}),
         {.kind = Command::Kind::kEtcd, .operations = deletion}},
        10);
  }

  Replayer replica;

 private:
  LogWriter log_;
  std::uint64_t session_ = 0;
};

Fault OutageFromRead(std::uint64_t nth) {
  return {.kind = OperationKind::kRead,
          .name_part = ".sst",
          .nth = nth,
          .for_ever = true,
          .code = ErrorCode::kUnavailable};
}

TEST(ReadRetry, AnOutageAtAnyReadDoesNotChangeTheOutcome) {
  ColdReplica healthy;
  healthy.replica.Apply(healthy.NextEntry());
  std::uint64_t outages = 0;
  for (std::uint64_t nth = 1;; ++nth) {
    ColdReplica cold;
    FaultyFileSystem& files = cold.replica.files();
    files.Plant(OutageFromRead(nth));
    int waits = 0;
    const ReadRetry retry{[&] {
      if (++waits == 3) {
        files.ClearFaults();
      }
      return true;
    }};
    const auto applied = cold.replica.machine().Apply(cold.NextEntry(), retry);
    ASSERT_TRUE(applied) << "read " << nth << ": " << applied.error().Describe();
    files.ClearFaults();
    ASSERT_EQ(cold.replica.machine().state(), healthy.replica.machine().state()) << nth;
    ASSERT_EQ(cold.replica.Content(), healthy.replica.Content()) << nth;
    ASSERT_FALSE(cold.replica.engine().damage()) << nth;
    if (files.faults_hit() == 0) {
      break;
    }
    outages += waits == 3 ? 1 : 0;
  }
  EXPECT_GE(outages, 4u);
}

TEST(ReadRetry, GivesUpWhenTheNodeStops) {
  ColdReplica cold;
  cold.replica.files().Plant(OutageFromRead(1));
  const auto applied = cold.replica.machine().Apply(cold.NextEntry(), {[] { return false; }});
  ASSERT_FALSE(applied);
  EXPECT_EQ(applied.error().code, ErrorCode::kUnavailable);
}

}  // namespace
}  // namespace firn::read_retry_test
