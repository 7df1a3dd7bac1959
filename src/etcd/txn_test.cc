// SPDX-License-Identifier: Apache-2.0
#include "etcd/txn.h"

#include <gtest/gtest.h>

#include "etcd/command.h"

namespace firn::etcd::txn_test {
namespace {

Txn Sample() {
  Txn inner;
  inner.success = {{Delete{.keys = {.key = "b", .end = "c"}}}};
  Txn txn;
  txn.compares = {{.keys = {.key = "a"},
                   .target = Compare::Target::kValue,
                   .relation = Compare::Relation::kNotEqual,
                   .number = 0,
                   .value = "x"}};
  txn.success = {
      {Put{.key = "a", .value = "1", .lease = 7, .keeps_value = false, .keeps_lease = true}},
      {Range{.keys = {.key = "a"}, .revision = 300}}};
  txn.failure = {{inner}};
  return txn;
}

TEST(EtcdTxn, EncodingRoundTrips) {
  std::string bytes;
  Encode(bytes, Sample());
  Decoder in(bytes);
  EXPECT_EQ(DecodeTxn(in).value(), Sample());
  EXPECT_TRUE(in.done());
}

TEST(EtcdTxn, RejectsTruncatedInput) {
  std::string bytes;
  Encode(bytes, Sample());
  for (std::size_t length = 0; length < bytes.size(); ++length) {
    Decoder in(std::string_view(bytes).substr(0, length));
    EXPECT_FALSE(DecodeTxn(in).has_value()) << length;
  }
}

TEST(EtcdTxn, RejectsExcessiveNesting) {
  // Each level has no comparisons and one success operation, another transaction.
  std::string bytes;
  for (int i = 0; i < 100'000; ++i) {
    bytes += std::string_view("\0\1\3", 3);
  }
  Decoder in(bytes);
  EXPECT_EQ(DecodeTxn(in).error().code, ErrorCode::kCorruption);
}

TEST(EtcdCommand, BufferOfALargePutHasLittleSpareCapacity) {
  const std::string value(100'000, 'v');
  Txn txn = Sample();
  std::get<Txn>(txn.failure.front().what).success.push_back({Put{.key = "d", .value = value}});
  const std::string bytes = Encode(Command(txn), UINT64_MAX);
  EXPECT_LT(bytes.capacity(), bytes.size() + 1'000);
}

TEST(EtcdCommand, CommandAndResultRoundTrip) {
  for (const Command& command : {Command(Sample()), Command(Grant{.lease = 1, .seconds = 300}),
                                 Command(Revoke{.lease = 1}), Command(Compact{.revision = -1})}) {
    EXPECT_EQ(DecodeRequest(Encode(command, 9)).value(),
              (Request{.command = command, .auth_revision = 9}));
  }
  const TxnResult result{.error = TxnError::kLeaseNotFound,
                         .revision = 1'000,
                         .successes = {true, false, true},
                         .operations = {{.sequence = 1, .revision = 2, .deleted = 3}}};
  EXPECT_EQ(DecodeResult(Encode(result)).value(), result);
  EXPECT_FALSE(DecodeResult("").has_value());
  EXPECT_FALSE(DecodeRequest(Encode(Command(Revoke{.lease = 1})) + "x").has_value());
}

}  // namespace
}  // namespace firn::etcd::txn_test
