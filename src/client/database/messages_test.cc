// SPDX-License-Identifier: Apache-2.0
//
// Compares requests.h and responses.h with the code that protoc generates.
#include <gtest/gtest.h>

#include "client/calls/fence.h"
#include "client/database/requests.h"
#include "client/database/responses.h"
#include "client/database/virtual_cluster_testing.h"
#include "firn/v1/database.pb.h"

namespace firn::client::messages_test {
namespace {

using namespace std::chrono_literals;
using Kind = BatchEntry::Kind;

template <typename Message>
void ExpectMessage(const std::string& bytes, const std::string& text) {
  EXPECT_EQ(FromBytes<Message>(bytes).DebugString(), FromText<Message>(text).DebugString());
}

template <typename Message>
std::string Bytes(const std::string& text) {
  return FromText<Message>(text).SerializeAsString();
}

const std::vector<std::string> tokens{"s", "t"};
const std::vector<remote::Mutation> mutations{
    {.keyspace = {"n", 7}, .key = "", .value = "", .expires_at_ms = 5},
    {.kind = Kind::kDelete, .key = "d"},
    {.kind = Kind::kDeleteRange, .key = "a", .upper = "b"},
    {.kind = Kind::kDeleteRange, .key = ""},
    {.kind = Kind::kAdd, .key = "k", .delta = -3, .expire_after_ms = 6},
    {.kind = Kind::kAppend, .key = "k", .value = "v"}};

TEST(Messages, EncodesReads) {
  const remote::ReadRequest request{
      .queries = {{.span = {.keyspace = {"n", 7}, .is_key = true}},
                  {{.upper = ""}, 3, true, remote::Query::Content::kEstimate}},
      .opens = remote::ReadRequest::Opens::kIfRest,
      .page_bytes = 9,
      .hold = {{.lower = "h"}}};
  ExpectMessage<v1::ReadRequest>(EncodeRead(request, {.hold_id = 4, .hold_timeout = 5ms}), R"(
      queries { span { keyspace { name: 'n' number: 7 } key: '' } }
      queries { span { keyspace {} range { end: '' } }
                limit: 3 reverse: true content: CONTENT_ESTIMATE }
      open_snapshot: OPEN_SNAPSHOT_IF_REST page_bytes: 9 allow_partial: true omit_read_set: true
      hold { id: 4 timeout_ms: 5 spans { keyspace {} range { start: 'h' to_last_key: true } } })");
  const LeaseFields leases{.snapshot = "x",
                           .renewals = tokens,
                           .releases = std::span(tokens).first(1),
                           .released_hold_id = 2,
                           .is_stale = true};
  ExpectMessage<v1::ReadRequest>(EncodeRead({.opens = request.opens}, leases), R"(
      snapshot: 'x' renew_snapshots: ['s', 't'] release_snapshots: 's' release_hold_id: 2
      consistency { stale {} } allow_partial: true omit_read_set: true)");
}

TEST(Messages, EncodesCommits) {
  const std::string bytes = EncodeCommit(
      {.point = {1, 2, 3}, .checks = {{{.lower = "c", .is_key = true}, 1}}, .mutations = mutations},
      {.hold_id = 4, .releases = tokens});
  ExpectMessage<v1::CommitRequest>(WithRequestId(bytes, RequestIdField::kCommit, {8, 9}), R"(
      read_sets { point { cluster_id: 1 revision: 2 time_ms: 3 }
                  checks { span { keyspace {} key: 'c' } count: 1 } }
      mutations { keyspace { name: 'n' number: 7 } put {} expires_at_ms: 5 }
      mutations { keyspace {} delete { key: 'd' } }
      mutations { keyspace {} delete_range { start: 'a' end: 'b' } }
      mutations { keyspace {} delete_range { to_last_key: true } }
      mutations { keyspace {} add { key: 'k' delta: -3 } expire_after_ms: 6 }
      mutations { keyspace {} append { key: 'k' value: 'v' } }
      request_id { session: 8 sequence: 9 } hold_id: 4 release_snapshots: ['s', 't'])");
}

TEST(Messages, EncodesTheOtherRequests) {
  const auto expect = ExpectMessage<v1::KeyspaceRequest>;
  expect(EncodeOpenKeyspace("n", false, {}), "open { name: 'n' }");
  expect(EncodeOpenKeyspace("n", true, {Compression::kDense, 0ms}), R"(
      open { name: 'n' create_if_missing: true
             options { expire_after_ms: 0 compression: COMPRESSION_DENSE } })");
  expect(EncodeListKeyspaces(""), "list {}");
  expect(WithRequestId(EncodeDropKeyspace({"n", 7}), RequestIdField::kKeyspace, {8, 9}),
         "drop { name: 'n' number: 7 } request_id { session: 8 sequence: 9 }");
  expect(EncodeKeepChanges(5ms), "configure { keep_changes_at_least_ms: 5 }");
  ExpectMessage<v1::ChangesRequest>(EncodeChanges(1, 2, EncodeChangeScope({}), {}),
                                    "after_revision: 1 cluster_id: 2 all_keyspaces: true");
  ExpectMessage<v1::CloseSessionRequest>(EncodeCloseSession(3), "session: 3");
  ExpectMessage<v1::CommitRequest>(EncodeFence({3, 4}),
                                   "read_sets { point {} } request_id { session: 3 sequence: 4 }");
}

TEST(Messages, DecodesAReadButNoPartOfIt) {
  const remote::ReadRequest request{.queries = {{}, {.content = remote::Query::Content::kEstimate}},
                                    .opens = remote::ReadRequest::Opens::kIfRest};
  const std::string bytes = Bytes<v1::ReadResponse>(R"(
      results { entries { key: 'k' value: 'v' revision: 1 expires_at_ms: 4 } count: 1
                rest { keyspace {} range { start: 'l' to_last_key: true } } }
      results { count: 5 bytes: 6 } point { cluster_id: 1 revision: 2 time_ms: 3 } snapshot: 's')");
  const DecodedRead read = DecodeRead(bytes, request).value();
  const remote::Entry& entry = read.results[0].entries.at(0);
  EXPECT_EQ((std::vector{entry.key, entry.value, read.results[0].rest->lower, read.snapshot}),
            (std::vector<std::string_view>{"k", "v", "l", "s"}));
  EXPECT_EQ((std::vector{read.point.cluster_id, read.point.revision, read.point.time_ms,
                         entry.expires_at_ms, read.results[1].count, read.results[1].bytes}),
            (std::vector<std::uint64_t>{1, 2, 3, 4, 5, 6}));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DecodeRead(bytes.substr(0, size), request)) << size;
  }
}

// Each letter is a key, or a bound of the rest. The query reads up to two keys from b to y.
bool IsAccepted(bool is_reverse, const std::string& keys, const std::string& rest = "") {
  v1::ReadResponse response;
  v1::QueryResult& result = *response.add_results();
  result.set_count(keys.size());
  for (const char key : keys) {
    result.add_entries()->set_key(std::string(1, key));
  }
  if (!rest.empty()) {
    result.mutable_rest()->mutable_range()->set_start(rest.substr(0, 1));
    result.mutable_rest()->mutable_range()->set_end(rest.substr(1));
  }
  return DecodeRead(response.SerializeAsString(),
                    {.queries = {{{.lower = "b", .upper = "y"}, 2, is_reverse}}})
      .has_value();
}

TEST(Messages, RefusesResultsThatDoNotFitTheQuery) {
  EXPECT_TRUE(IsAccepted(false, "") && IsAccepted(false, "bc", "dy") &&
              IsAccepted(false, "x", "yy"));
  EXPECT_TRUE(IsAccepted(true, "xc", "bc") && IsAccepted(true, "b", "bb"));
  for (const bool is_reverse : {false, true}) {
    for (const char* keys : {"a", "y", "cc", "cde", "edc", is_reverse ? "cd" : "dc"}) {
      EXPECT_FALSE(IsAccepted(is_reverse, keys)) << keys;
    }
    for (const char* rest : {"by", "my", "bn", "nz", "ac", "zy", "ba", is_reverse ? "ny" : "bm"}) {
      EXPECT_FALSE(IsAccepted(is_reverse, "m", rest)) << rest;
    }
    EXPECT_FALSE(IsAccepted(is_reverse, "", "by"));
  }
}

TEST(Messages, AsksForASumAndFindsItPackedOrNot) {
  using Sums = std::vector<std::int64_t>;
  const remote::Mutation increment{
      .kind = BatchEntry::Kind::kAdd, .key = "k", .never_expires = true, .returns_sum = true};
  ExpectMessage<v1::CommitRequest>(
      EncodeCommit({.mutations = {increment}}, {}),
      "mutations { keyspace {} add { key: 'k' return_sum: true } never_expires: true }");
  EXPECT_EQ(DecodeCommitResponse(Bytes<v1::CommitResponse>("revision: 7 sums: 0")).sums, Sums{0});
  EXPECT_EQ(DecodeCommitResponse("\x10\x05").sums, Sums{-3});
  EXPECT_EQ(DecodeCommitResponse("\x12\x01\x80").sums, Sums{});
}

TEST(Messages, DecodesEveryKindOfChange) {
  const std::string commit = EncodeCommit({.mutations = mutations}, {});
  const auto generated = FromBytes<v1::CommitRequest>(commit);
  auto response = FromText<v1::ChangesResponse>("revision: 9 cluster_id: 3 has_more: true");
  for (std::uint64_t revision = 0; const v1::Mutation& mutation : generated.mutations()) {
    v1::Change& change = *response.add_changes();
    *change.mutable_mutation() = mutation;
    change.set_revision(++revision);
    change.set_time_ms(100 + revision);
    change.set_ends_commit(revision == 2);
  }
  const std::string bytes = response.SerializeAsString();
  const remote::ChangePage page = DecodeChanges(bytes, 0).value();
  remote::CommitRequest decoded;
  for (const remote::ChangeRecord& change : page.changes) {
    decoded.mutations.push_back(change.mutation);
    EXPECT_EQ(change.time_ms, 100 + change.revision);
    EXPECT_EQ(change.ends_commit, change.revision == 2);
  }
  EXPECT_EQ(EncodeCommit(decoded, {}), commit);
  EXPECT_TRUE(page.revision == 9 && page.cluster_id == 3 && page.has_more);
  EXPECT_FALSE(DecodeChanges(bytes, 1));
  response.mutable_changes(0)->mutable_mutation()->clear_put();
  EXPECT_EQ(DecodeChanges(response.SerializeAsString(), 0).error().code, ErrorCode::kUnsupported);
}

TEST(Messages, CarriesChangesInAReadOnlyUpToItsPoint) {
  const remote::ChangePosition after{.revision = 4, .cluster_id = 1, .accepts_recent = true};
  const remote::ReadRequest request{.changes = &after};
  ExpectMessage<v1::ReadRequest>(EncodeRead(request, {}), R"(
      allow_partial: true omit_read_set: true
      changes { after_revision: 4 cluster_id: 1 all_keyspaces: true accept_recent: true })");
  std::string bytes;
  const auto decode = [&](const std::string& page) {
    bytes = Bytes<v1::ReadResponse>(
        "point { cluster_id: 1 revision: 6 } clock_min_ms: 7 "
        "clock_max_ms: 8 changes { cluster_id: 1 " +
        page + " }");
    return DecodeRead(bytes, request);
  };
  const DecodedRead read =
      decode(
          "revision: 6 changes { revision: 5 mutation { delete_range {} } drops_keyspace: true }")
          .value();
  EXPECT_TRUE(read.changes.value().changes.at(0).drops_keyspace);
  EXPECT_TRUE(read.clock_min_ms == 7 && read.clock_max_ms == 8);
  EXPECT_FALSE(DecodeRead(bytes, {}));
  EXPECT_TRUE(decode("revision: 5 has_more: true"));
  EXPECT_FALSE(decode("revision: 6 changes { revision: 5 }").value().changes);
  for (const char* page :
       {"revision: 5", "revision: 7 has_more: true", "revision: 4 has_more: true",
        "revision: 6 changes { revision: 4 mutation { put {} } }"}) {
    EXPECT_FALSE(decode(page)) << page;
  }
}

TEST(Messages, RefusesPagesThatDoNotAdvance) {
  EXPECT_FALSE(DecodeChanges(Bytes<v1::ChangesResponse>("revision: 4 has_more: true"), 4));
  EXPECT_FALSE(DecodeKeyspaces(Bytes<v1::KeyspaceResponse>("has_more: true"), ""));
  EXPECT_FALSE(DecodeKeyspaces(
      Bytes<v1::KeyspaceResponse>("keyspaces { id { name: 'a' number: 1 } }"), "a"));
}

}  // namespace
}  // namespace firn::client::messages_test
