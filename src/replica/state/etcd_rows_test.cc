// SPDX-License-Identifier: Apache-2.0
#include "replica/state/etcd_rows.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "replica/state/state_machine_testing.h"

namespace firn::etcd_rows_test {
namespace {

TEST(EtcdRows, ReadsPendingWritesAfterTheBatchHasMoved) {
  Replayer replica;
  GroupReader stored(replica.engine(), {});
  etcd::KeyCounts key_counts{etcd::StoreState()};
  std::string batch;
  std::uint64_t count = 0;
  EtcdRows rows(stored, {.encoded = batch, .count = count, .first_revision = 1}, key_counts);
  const std::string first(100, 'a');
  rows.Put(etcd::KeyRowName("a"), first);
  rows.Put(etcd::KeyRowName("b"), "deleted");
  rows.Delete(etcd::KeyRowName("b"));
  rows.Put(etcd::KeyRowName("c"), "");
  const auto cursor = rows.Open(etcd::KeyRowsOf(etcd::kAllKeys));
  const std::string_view value = cursor->value();

  rows.Put(etcd::ValueRowName("a"), std::string(batch.capacity(), 'v'));
  EXPECT_EQ(value, first);
  EXPECT_EQ(rows.Get(etcd::KeyRowName("a")).value().value().value, first);
  EXPECT_FALSE(rows.Get(etcd::KeyRowName("b")).value().has_value());
  cursor->Next();
  ASSERT_TRUE(cursor->valid());
  EXPECT_EQ(cursor->name(), etcd::KeyRowName("c"));
  EXPECT_EQ(cursor->value(), "");
}

}  // namespace
}  // namespace firn::etcd_rows_test
