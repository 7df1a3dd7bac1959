// SPDX-License-Identifier: Apache-2.0
//
// Tests etcd's semantics for revisions, transactions and leases. tests/etcd compares them with a
// real etcd.
#include "etcd/store.h"

#include <gtest/gtest.h>

#include <iterator>

#include "base/check.h"
#include "etcd/rows_testing.h"

namespace firn::etcd::store_test {
namespace {

const KeyInterval kAll{.key = std::string_view("\0", 1), .end = std::string_view("\0", 1)};

Compare Version(std::string_view key, std::int64_t version) {
  return {.keys = {.key = key},
          .target = Compare::Target::kVersion,
          .relation = Compare::Relation::kEqual,
          .number = version};
}

class StoreTest : public testing::Test {
 protected:
  TxnResult Run(const Txn& txn) { return store_.Run(txn).value(); }
  TxnResult Run(const Operation& operation) {
    Txn txn;
    txn.success = {operation};
    return Run(txn);
  }
  // "create mod version lease value", or "-".
  std::string At(std::string_view key, std::uint64_t sequence) {
    const auto row = rows_.GetAt(KeyRowName(key), sequence);
    if (!row) {
      return "-";
    }
    const KeyRow state = DecodeKeyRow(row->value).value();
    const std::string value = state.has_value_row ? rows_.GetAt(ValueRowName(key), sequence)->value
                                                  : std::string(state.value);
    return std::to_string(state.create_revision) + " " + std::to_string(state.mod_revision) + " " +
           std::to_string(state.version) + " " + std::to_string(state.lease) + " " + value;
  }
  std::string Now(std::string_view key) { return At(key, rows_.sequence()); }
  std::string In(std::string_view key, std::uint64_t revision) {
    return At(key, rows_.Get(HistoryRowName(revision)).value()->sequence);
  }

  MemoryRows rows_;
  StoreState state_;
  Store store_{rows_, state_};
};

TEST_F(StoreTest, EachCommandThatChangesAKeyMakesOneRevision) {
  EXPECT_EQ(Run({Put{.key = "a", .value = "1"}}).revision, 2u);
  EXPECT_EQ(Now("a"), "2 2 1 0 1");
  EXPECT_EQ(Run({Put{.key = "a", .value = "2"}}).revision, 3u);
  EXPECT_EQ(Now("a"), "2 3 2 0 2");
  EXPECT_EQ(Run({Delete{.keys = {.key = "b"}}}).revision, 3u) << "nothing was deleted";
  EXPECT_EQ(Run({Range{.keys = kAll}}).revision, 3u);
  Txn both;
  both.success = {{Put{.key = "b", .value = "3"}}, {Delete{.keys = {.key = "a"}}}};
  EXPECT_EQ(Run(both).revision, 4u);
  EXPECT_EQ(Now("a"), "-");
  EXPECT_EQ(Now("b"), "4 4 1 0 3");
  EXPECT_EQ(Run({Put{.key = "a", .value = "4"}}).revision, 5u);
  EXPECT_EQ(Now("a"), "5 5 1 0 4") << "it was created anew";
}

TEST_F(StoreTest, ReadsEveryRevisionAtItsSequence) {
  const std::string large(kInlineValueBytesMax + 1, 'v');
  Run({Put{.key = "a", .value = large}});
  Run({Put{.key = "a", .value = "small"}});
  Run({Delete{.keys = kAll}});
  Run({Put{.key = "a", .value = large}});
  EXPECT_EQ(In("a", 2), "2 2 1 0 " + large);
  EXPECT_EQ(In("a", 3), "2 3 2 0 small");
  EXPECT_EQ(In("a", 4), "-");
  EXPECT_EQ(In("a", 5), "5 5 1 0 " + large);
  const std::string row = rows_.Get(HistoryRowName(4)).value()->value;
  const std::vector<Change> deleted = DecodeChanges(row).value();
  EXPECT_EQ(deleted, (std::vector<Change>{{.is_delete = true, .key = "a"}}));
}

TEST_F(StoreTest, OperationSeesEarlierOperationsInTransaction) {
  Run({Put{.key = "a", .value = "0"}});
  Txn txn;
  txn.success = {{Range{.keys = kAll}},
                 {Put{.key = "a", .value = "1"}},
                 {Range{.keys = kAll}},
                 {Put{.key = "b", .value = "2"}},
                 {Delete{.keys = kAll}}};
  const TxnResult result = Run(txn);
  ASSERT_EQ(result.operations.size(), 5u);
  EXPECT_EQ(At("a", result.operations[0].sequence), "2 2 1 0 0");
  EXPECT_EQ(At("a", result.operations[2].sequence), "2 3 2 0 1");
  EXPECT_EQ(At("b", result.operations[2].sequence), "-");
  EXPECT_EQ(result.operations[0].revision, 2u);
  EXPECT_EQ(result.operations[2].revision, 3u);
  EXPECT_EQ(result.operations[4].deleted, 2u);
  EXPECT_EQ(At("b", result.operations[4].sequence), "3 3 1 0 2") << "as it was before it went";
}

TEST_F(StoreTest, ComparisonsSeeTheStateBeforeTheWholeTransaction) {
  Txn inner;
  inner.compares = {Version("a", 0)};
  inner.success = {{Put{.key = "b", .value = "a was absent"}}};
  inner.failure = {{Put{.key = "b", .value = "a was there"}}};
  Txn txn;
  txn.compares = {Version("a", 0)};
  txn.success = {{Put{.key = "a", .value = "1"}}, {inner}};
  const TxnResult result = Run(txn);
  EXPECT_EQ(result.successes, (std::vector<bool>{true, true}));
  EXPECT_EQ(Now("b"), "2 2 1 0 a was absent");
  EXPECT_EQ(Run(txn).successes, std::vector<bool>{false});
}

TEST_F(StoreTest, AnAbsentKeyComparesAsZerosButHasNoValue) {
  auto holds = [this](Compare compare) {
    Txn txn;
    txn.compares = {compare};
    return Run(txn).successes.front() == true;
  };
  Compare value{.keys = {.key = "no"},
                .target = Compare::Target::kValue,
                .relation = Compare::Relation::kNotEqual,
                .number = 0,
                .value = "x"};
  EXPECT_TRUE(holds(Version("no", 0)));
  EXPECT_FALSE(holds(value));
  Run({Put{.key = "a", .value = "1"}});
  Run({Put{.key = "b", .value = std::string_view("x")}});
  value.keys = kAll;
  EXPECT_FALSE(holds(value)) << "it has to hold for every key";
  value.keys = {.key = "a", .end = "b"};
  EXPECT_TRUE(holds(value));
}

TEST_F(StoreTest, InvalidOperationRejectsWholeTransaction) {
  Run({Put{.key = "a", .value = "1"}});
  auto error_of = [this](const Operation& bad) {
    Txn txn;
    txn.success = {{Put{.key = "a", .value = "2"}}, bad};
    return Run(txn).error;
  };
  EXPECT_EQ(error_of({Put{.key = "no", .keeps_value = true}}), TxnError::kKeyNotFound);
  EXPECT_EQ(error_of({Put{.key = "b", .lease = 9}}), TxnError::kLeaseNotFound);
  EXPECT_EQ(error_of({Range{.keys = kAll, .revision = 3}}), TxnError::kFutureRevision);
  EXPECT_EQ(store_.Compact(2).value(), TxnError::kNone);
  EXPECT_EQ(error_of({Range{.keys = kAll, .revision = 1}}), TxnError::kCompacted);
  EXPECT_EQ(Now("a"), "2 2 1 0 1");
  EXPECT_EQ(state_.revision, 2u);
  EXPECT_EQ(store_.Compact(2).value(), TxnError::kCompacted);
  EXPECT_EQ(store_.Compact(3).value(), TxnError::kFutureRevision);
}

TEST_F(StoreTest, RevokeDeletesAttachedKeysInOneRevision) {
  const std::string large(1'000, 'v');
  EXPECT_EQ(store_.Grant(7, 30).value(), TxnError::kNone);
  EXPECT_EQ(store_.Grant(7, 30).value(), TxnError::kLeaseExists);
  Run({Put{.key = "a", .value = "1", .lease = 7}});
  Run({Put{.key = "b", .value = large, .lease = 7}});
  Run({Put{.key = "c", .value = "3", .lease = 7}});
  Run({Put{.key = "c", .value = "4"}});  // Detaches the key from the lease.
  Run({Put{.key = "a", .value = "5", .keeps_lease = true}});
  EXPECT_EQ(state_.revision, 6u);
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kNone);
  EXPECT_EQ(state_.revision, 7u);
  EXPECT_EQ(Now("a"), "-");
  EXPECT_EQ(Now("b"), "-");
  EXPECT_EQ(Now("c"), "4 5 2 0 4");
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kLeaseNotFound);
  EXPECT_EQ(store_.Grant(8, 30).value(), TxnError::kNone);
  EXPECT_EQ(store_.Revoke(8).value(), TxnError::kNone);
  EXPECT_EQ(state_.revision, 7u) << "it had no keys";
}

TEST_F(StoreTest, ARenewalCancelsAnEarlierExpiryButRevivesNoLease) {
  store_.Grant(7, 30).value();
  const std::uint64_t granted = rows_.sequence();
  store_.Renew(7);
  EXPECT_EQ(store_.Revoke(7, granted).value(), TxnError::kLeaseNotFound);
  EXPECT_EQ(store_.Revoke(7, rows_.sequence()).value(), TxnError::kNone);
  EXPECT_FALSE(rows_.Get(RenewalRowName(7)).value());
  store_.Renew(7);
  EXPECT_EQ(Run({Put{.key = "a", .value = "1", .lease = 7}}).error, TxnError::kLeaseNotFound);
}

TEST_F(StoreTest, LimitsKeysDeletedPerCommand) {
  store_.Grant(7, 30).value();
  for (int i = 0; i < 20; ++i) {
    Run({Put{.key = "key" + std::string(1, static_cast<char>('a' + i)), .value = "v", .lease = 7}});
  }
  rows_.set_room(32);
  EXPECT_EQ(Run({Delete{.keys = kAll}}).error, TxnError::kTooManyKeys);
  EXPECT_EQ(state_.revision, 21u);
  EXPECT_EQ(Run({Delete{.keys = {.key = "keya", .end = "keyf"}}}).operations.front().deleted, 5u);
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kTooManyKeys);
  EXPECT_EQ(Now("keyo"), "-") << "ten are gone";
  EXPECT_EQ(Now("keyp"), "17 17 1 7 v");
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kNone);
  EXPECT_EQ(Now("keyt"), "-");
}

TEST_F(StoreTest, ValuesAndLeasesCanBeKept) {
  const std::string large(1'000, 'v');
  store_.Grant(7, 30).value();
  Run({Put{.key = "a", .value = large}});
  Run({Put{.key = "a", .lease = 7, .keeps_value = true}});
  EXPECT_EQ(Now("a"), "2 3 2 7 " + large);
  Run({Put{.key = "a", .value = "x", .keeps_lease = true}});
  EXPECT_EQ(Now("a"), "2 4 3 7 x");
  EXPECT_FALSE(rows_.Get(ValueRowName("a")).value()) << "a row that nothing names";
}

TEST_F(StoreTest, SplitsARevocationOnlyIfNoEntryCouldHoldIt) {
  store_.Grant(7, 30).value();
  for (const char* key : {"a", "b", "c"}) {
    Run({Put{.key = key, .value = "v", .lease = 7}});
  }
  const std::uint64_t one = BytesOfDelete("a");
  rows_.set_byte_budget({.per_command = 3 * one, .left_in_entry = 2 * one});
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kTooManyKeys);
  EXPECT_EQ(state_.revision, 4u) << "deferred as a whole";
  rows_.set_byte_budget({.per_command = 2 * one, .left_in_entry = 2 * one});
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kTooManyKeys);
  EXPECT_EQ(Now("b"), "-");
  EXPECT_EQ(store_.Revoke(7).value(), TxnError::kNone);
  EXPECT_EQ(Now("c"), "-");
}

}  // namespace
}  // namespace firn::etcd::store_test
