// SPDX-License-Identifier: Apache-2.0
#include "replica/consistency_checker.h"

#include <gtest/gtest.h>

#include "engine/engine_testing.h"
#include "replica/elected_cluster_testing.h"

namespace firn::consistency_checker_test {
namespace {

constexpr int kRows = 400;

std::string KeyOf(int row) { return "key" + std::to_string(row); }

class Store {
 public:
  // Like a node's store, it keeps the revision of each row.
  Store() {
    engine_.set_retention([](const AppliedPoint&) { return Retention{}; });
    engine_.Open(SmallOptions()).value();
  }

  TestEngine* operator->() { return &engine_; }

  void Fill() {
    for (int row = 0; row < kRows; ++row) {
      engine_.Put(KeyOf(row), "value" + std::to_string(row)).value();
    }
  }
  std::uint64_t Hash() { return PrepareRowHash(engine_.engine())().value(); }

 private:
  TestEngine engine_;
};

TEST(HashRows, DependsOnRevisions) {
  Store one;
  one->Put("a", "same").value();
  one->Put("b", "same").value();
  Store other;
  other->Put("b", "same").value();
  other->Put("a", "same").value();
  EXPECT_NE(one.Hash(), other.Hash());
}

TEST(HashRows, DependsOnKeysAndValues) {
  Store one;
  one->Put("a", "1").value();
  Store other_value;
  other_value->Put("a", "2").value();
  Store other_key;
  other_key->Put("b", "1").value();
  EXPECT_NE(one.Hash(), other_value.Hash());
  EXPECT_NE(one.Hash(), other_key.Hash());
}

// Nodes flush and compact independently.
TEST(HashRows, IsIndependentOfTheLsmShape) {
  Store in_memory;
  Store at_the_bottom;
  for (Store* store : {&in_memory, &at_the_bottom}) {
    store->Fill();
    store->Fill();
    (*store)->Delete(KeyOf(7)).value();
    (*store)->Put(KeyOf(8), "newer").value();
  }
  at_the_bottom->engine().Flush().value();
  const std::uint64_t before = at_the_bottom.Hash();
  at_the_bottom->engine().CompactRange({}).value();
  ASSERT_TRUE(at_the_bottom->engine().Levels()[0].tables.empty());
  EXPECT_EQ(at_the_bottom.Hash(), before);
  EXPECT_EQ(at_the_bottom.Hash(), in_memory.Hash());
}

TEST(HashRows, IgnoresChangesAfterItWasPrepared) {
  Store store;
  store.Fill();
  const auto hash = PrepareRowHash(store->engine());
  const std::uint64_t before = store.Hash();
  store->Put(KeyOf(1), "later").value();
  store->engine().for_replica().SetRetention(
      {.prefix = "key", .since = {}, .forgotten_from = KeyOf(2), .forgotten_to = KeyOf(3)});
  store->engine().CompactRange({}).value();
  ASSERT_FALSE(store->engine().Get(KeyOf(2), {}).value().value);
  EXPECT_EQ(hash().value(), before);
  EXPECT_NE(store.Hash(), before);
}

TEST(ConsistencyChecker, ANodeWhoseRowsHaveChangedStopsItself) {
  ElectedCluster cluster(3);
  cluster.Fill(20, 10, "x");
  const NodeId bad{cluster.leader().id().value % 3 + 1};
  TestReplica& node = cluster.world.node(bad.value);
  // Behind the back of the log: a value under an old revision of its own.
  std::string operations;
  EncodePut(operations, "key0", "flipped");
  const std::string state = Encode(node.machine().state());
  const ReplicaWrite replica{.first_sequence = {(node.driver().applied().value << 16) + 60'000},
                             .state = state};
  CommitRequest request;
  request.operations = operations;
  request.replica = &replica;
  request.may_wait = false;
  WriteOptions options;
  options.applied_index = node.driver().applied().value;
  node.machine().engine().Write(request, options).value();
  std::optional<std::pair<NodeId, Error>> stopped;
  cluster.world.on_error = [&](TestReplica& ended, const Error& error) {
    stopped = {ended.id(), error};
    ended.Stop();
  };
  for (int i = 0; i < 130 && !stopped; ++i) {
    cluster.Put("more" + std::to_string(i), "v");
  }
  ASSERT_TRUE(stopped.has_value());
  EXPECT_EQ(stopped->first, bad);
  EXPECT_EQ(stopped->second.code, ErrorCode::kCorruption);
  EXPECT_NE(stopped->second.context.find("rows at index"), std::string::npos)
      << stopped->second.context;
}

TEST(RowHashInterval, KeepsTheBytesReadForEachEntryBounded) {
  constexpr std::uint64_t kShortest = DriverConfig().row_checksum_interval;
  EXPECT_EQ(RowHashInterval(kShortest, 0), kShortest);
  for (std::uint64_t bytes = 1'000'000; bytes < 1'000'000'000'000; bytes *= 10) {
    EXPECT_LE(bytes / RowHashInterval(kShortest, bytes), 256u) << bytes;
    EXPECT_EQ(RowHashInterval(kShortest, 10 * bytes) % RowHashInterval(kShortest, bytes), 0u);
  }
}

}  // namespace

}  // namespace firn::consistency_checker_test
