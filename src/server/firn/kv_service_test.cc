// SPDX-License-Identifier: Apache-2.0
#include "client/client.h"
#include "net/client_listener.h"
#include "replica/types/command.h"
#include "server/server_testing.h"

namespace firn::server::kv_service_test {
namespace {

using grpc::StatusCode;

class KvServiceTest : public ServerTest {
 protected:
  // Makes one call and stores any error's reason and message in `reason_` and `text_`.
  template <typename Request, typename Response>
  StatusCode CodeOf(grpc::Status (v1::KVService::Stub::*method)(grpc::ClientContext*,
                                                                const Request&, Response*),
                    const Request& request, Response* response) {
    grpc::ClientContext context;
    const grpc::Status status = ((*kv_).*method)(&context, request, response);
    reason_ = ReasonOf(context);
    text_ = status.error_message();
    return status.error_code();
  }

  v1::CompareAndSetResponse CompareAndSet(const v1::CompareAndSetRequest& request) {
    v1::CompareAndSetResponse response;
    EXPECT_EQ(CodeOf(&v1::KVService::Stub::CompareAndSet, request, &response), StatusCode::OK)
        << text_;
    return response;
  }

  StatusCode DeleteRange(const std::string& start, const std::string& end) {
    v1::DeleteRangeRequest request;
    request.set_start(start);
    request.set_end(end);
    v1::DeleteRangeResponse response;
    return CodeOf(&v1::KVService::Stub::DeleteRange, request, &response);
  }

  std::unique_ptr<client::Client> NewClient() {
    return client::Client::Make({.endpoints = {server_->addresses().client}}).value();
  }

  std::string reason_;
  std::string text_;
};

TEST_F(KvServiceTest, GetReturnsValueAndRevisionOfPut) {
  Start();
  const std::uint64_t revision = Put("hello", "world").revision();
  EXPECT_GT(revision, 0U);
  const v1::GetResponse got = Get("hello");
  EXPECT_TRUE(got.found());
  EXPECT_EQ(got.value(), "world");
  EXPECT_EQ(got.revision(), revision);
  EXPECT_FALSE(Get("nobody").found());
}

TEST_F(KvServiceTest, KeysAndValuesAreBinarySafe) {
  Start();
  const std::string key("\0\xff\x80 key", 8);
  Put(key, std::string("\0\0", 2));
  EXPECT_EQ(Get(key).value(), std::string("\0\0", 2));
  Put("empty", "");
  EXPECT_TRUE(Get("empty").found());
}

TEST_F(KvServiceTest, ADeletedKeyIsGone) {
  Start();
  Put("k", "v");
  v1::DeleteRequest request;
  request.set_key("k");
  v1::DeleteResponse response;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Delete, request, &response), StatusCode::OK) << text_;
  EXPECT_GT(response.revision(), 0U);
  EXPECT_FALSE(Get("k").found());
}

using Values = std::vector<std::optional<std::string>>;

client::Reply<v1::MultiGetResponse> MultiGet(client::Client& client,
                                             const std::vector<std::string_view>& keys) {
  v1::MultiGetRequest request;
  for (const std::string_view key : keys) {
    request.add_keys(std::string(key));
  }
  return client.Call(request);
}

Values ValuesOf(client::Client& client, const std::vector<std::string_view>& keys) {
  const v1::MultiGetResponse response = MultiGet(client, keys).value();
  Values values;
  for (const v1::MultiGetResponse::Result& result : response.results()) {
    values.push_back(result.found() ? std::optional(result.value()) : std::nullopt);
  }
  return values;
}

template <typename Request>
auto CallOnRange(client::Client& client, const std::string& start,
                 std::string_view end = client::kEndOfKeys) {
  Request request;
  request.set_start(start);
  request.set_end(std::string(end));
  return client.Call(request).value();
}

TEST_F(KvServiceTest, DeleteRangeIncludesItsStartAndExcludesItsEnd) {
  Start();
  const std::vector<std::string_view> keys{"a", "b", "bb", "c", "\xff\xff\xff\xfe"};
  std::uint64_t revision = 0;
  for (const std::string_view key : keys) {
    revision = Put(std::string(key), "v").revision();
  }
  const auto client = NewClient();
  EXPECT_GT(CallOnRange<v1::DeleteRangeRequest>(*client, "b", "c").revision(), revision);
  EXPECT_EQ(ValuesOf(*client, keys), (Values{"v", {}, {}, "v", "v"}));
  CallOnRange<v1::DeleteRangeRequest>(*client, "a", "a");
  CallOnRange<v1::DeleteRangeRequest>(*client, "c");
  EXPECT_EQ(ValuesOf(*client, keys), (Values{"v", {}, {}, {}, {}}));
}

TEST_F(KvServiceTest, DeleteRangeSparesSessionsWhateverItsEnd) {
  Start();
  Put("k", "v");
  v1::OpenSessionResponse session;
  ASSERT_EQ(CodeOf(&v1::KVService::Stub::OpenSession, v1::OpenSessionRequest(), &session),
            StatusCode::OK);
  v1::DeleteRangeRequest request;
  request.set_end(std::string(9, '\xff'));
  request.mutable_request_id()->set_session(session.session());
  request.mutable_request_id()->set_sequence(1);
  v1::DeleteRangeResponse first;
  ASSERT_EQ(CodeOf(&v1::KVService::Stub::DeleteRange, request, &first), StatusCode::OK) << text_;
  EXPECT_FALSE(Get("k").found());
  ASSERT_EQ(DeleteRange("", request.end()), StatusCode::OK);
  server_.reset();
  Start();  // Loads the sessions from their rows.
  Put("k", "later");
  v1::DeleteRangeResponse again;
  ASSERT_EQ(CodeOf(&v1::KVService::Stub::DeleteRange, request, &again), StatusCode::OK) << text_;
  EXPECT_EQ(again.revision(), first.revision());
  EXPECT_EQ(Get("k").value(), "later");
}

TEST_F(KvServiceTest, DeleteRangeRejectsRangesThatMayBeMistakes) {
  Start();
  Put("k", "v");
  const std::string longest(config_.limits.key_bytes_max, 'x');
  for (const auto& [start, end, cause] : std::vector<std::array<std::string, 3>>{
           {"", "", "has no end"},
           {"a", "", "has no end"},
           {"z", "a", "ends before it starts"},
           {"a", std::string(1, '\0'), "ends before it starts"},
           {"\xff\xff\xff\xff", "\xff\xff\xff\xff\xff", "is reserved"},
           {"a", longest + "x", "too long"}}) {
    EXPECT_EQ(DeleteRange(start, end), StatusCode::INVALID_ARGUMENT);
    EXPECT_NE(text_.find(cause), std::string::npos) << text_;
  }
  EXPECT_EQ(DeleteRange(longest, std::string(longest.size(), 'y')), StatusCode::OK) << text_;
  EXPECT_TRUE(Get("k").found());
}

TEST_F(KvServiceTest, OpenScanKeepsItsKeysThroughADeleteRangeAndACompaction) {
  Start();
  Put("a", "1");
  Put("b", "2");
  const auto client = NewClient();
  v1::ScanRequest scan;
  scan.set_limit(1);
  scan.set_page_token(client->Call(scan).value().next_page_token());
  CallOnRange<v1::DeleteRangeRequest>(*client, "");
  client->Call(v1::FlushMemTableRequest()).value();
  v1::TriggerCompactionRequest compaction;
  compaction.set_all(true);
  client->Call(compaction).value();
  const v1::ScanResponse page = client->Call(scan).value();
  ASSERT_EQ(page.entries_size(), 1);
  EXPECT_EQ(page.entries(0).value(), "2");
  EXPECT_EQ(client->Call(v1::ScanRequest()).value().entries_size(), 0);
}

TEST_F(KvServiceTest, MultiGetAnswersEachKeyInOrder) {
  Start();
  Put("flushed", "1");
  const auto client = NewClient();
  client->Call(v1::FlushMemTableRequest()).value();
  Put("empty", "");
  EXPECT_EQ(ValuesOf(*client, {"flushed", "absent", "empty", "flushed"}),
            (Values{"1", {}, "", "1"}));
  EXPECT_EQ(ValuesOf(*client, {}), Values{});
  const std::vector<std::string_view> reserved{"flushed", kClusterLevelKey};
  EXPECT_NE(MultiGet(*client, reserved).error().context.find("key 1: the key prefix ff ff ff ff"),
            std::string::npos);
}

TEST_F(KvServiceTest, MultiGetSeesABatchWholeOrNotAtAll) {
  Start();
  Put("warm", "up");
  const auto client = NewClient();
  std::vector<std::string_view> keys(500, "warm");
  keys.front() = "first";
  keys.back() = "last";
  for (int round = 0; round < 20; ++round) {
    v1::BatchWriteRequest batch;
    for (const char* key : {"first", "last"}) {
      auto& put = *batch.add_operations()->mutable_put();
      put.set_key(key);
      put.set_value(std::to_string(round));
    }
    client->Start(batch, {}, [](const auto&) {});
    const Values values = ValuesOf(*client, keys);
    EXPECT_EQ(values.front(), values.back());
  }
}

TEST_F(KvServiceTest, MultiGetHasTheLimitsOfABatch) {
  config_.limits.batch_operations_max = 4;
  config_.limits.batch_bytes_max = 1000;
  Start();
  Put("half", std::string(500, 'v'));
  Put("large", std::string(2000, 'v'));
  const auto client = NewClient();
  const auto refusal_of = [&client](const std::vector<std::string_view>& keys) {
    const auto values = MultiGet(*client, keys);
    return values ? "" : values.error().Describe();
  };
  EXPECT_EQ(refusal_of({"half", "half", "absent", "absent"}), "");
  EXPECT_EQ(refusal_of({"large"}), "");
  EXPECT_NE(refusal_of({"half", "half", "half"}).find("1000 bytes, and only the first 2 of 3 fit"),
            std::string::npos);
  EXPECT_NE(refusal_of({"a", "b", "c", "d", "e"}).find("limit of 4 keys"), std::string::npos);
}

TEST_F(KvServiceTest, EstimateCountsItsRangeAndNoReservedRow) {
  Start();
  const auto client = NewClient();
  for (int i = 0; i < 200; ++i) {  // Each leaves a result row in the client's session.
    CallOnRange<v1::DeleteRangeRequest>(*client, "a", "a");
  }
  client->Call(v1::FlushMemTableRequest()).value();
  EXPECT_EQ(CallOnRange<v1::EstimateRequest>(*client, "", std::string(9, '\xff')).keys(), 0U);

  Random random(1);
  v1::BatchWriteRequest batch;
  for (int i = 0; i < 4000; ++i) {
    auto& put = *batch.add_operations()->mutable_put();
    put.set_key((i % 4 == 0 ? "a/" : "b/") + std::to_string(i));
    while (put.value().size() < 100) {
      put.mutable_value()->push_back(static_cast<char>(random.Below(256)));
    }
  }
  client->Call(batch).value();
  client->Call(v1::FlushMemTableRequest()).value();
  const v1::EstimateResponse quarter = CallOnRange<v1::EstimateRequest>(*client, "a/", "a0");
  EXPECT_NEAR(static_cast<double>(quarter.keys()), 1000, 200);
  EXPECT_NEAR(static_cast<double>(quarter.bytes()), 120'000, 30'000);
  EXPECT_NEAR(static_cast<double>(CallOnRange<v1::EstimateRequest>(*client, "").keys()), 4000, 200);
  EXPECT_EQ(CallOnRange<v1::EstimateRequest>(*client, "b", "a").keys(), 0U);
}

TEST_F(KvServiceTest, BatchAppliesAllOperations) {
  Start();
  Put("b", "old");
  v1::BatchWriteRequest request;
  for (const char* key : {"a", "c"}) {
    auto& put = *request.add_operations()->mutable_put();
    put.set_key(key);
    put.set_value("new");
  }
  request.add_operations()->mutable_delete_()->set_key("b");
  v1::BatchWriteResponse response;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::BatchWrite, request, &response), StatusCode::OK) << text_;
  EXPECT_EQ(Get("a").value(), "new");
  EXPECT_FALSE(Get("b").found());
  EXPECT_EQ(Get("c").revision() + 1, response.revision());
}

TEST_F(KvServiceTest, CompareAndSetAppliesOnlyWhenConditionHolds) {
  Start();
  Put("other", "x");
  v1::CompareAndSetRequest request;
  request.set_key("k");
  request.set_absent(true);
  request.set_new_value("1");
  const v1::CompareAndSetResponse made = CompareAndSet(request);
  EXPECT_TRUE(made.applied());
  EXPECT_FALSE(CompareAndSet(request).applied());
  request.set_revision(made.revision());
  request.set_new_value("2");
  EXPECT_TRUE(CompareAndSet(request).applied());
  EXPECT_FALSE(CompareAndSet(request).applied());
  request.set_value("2");
  request.set_delete_(true);
  EXPECT_TRUE(CompareAndSet(request).applied());
  EXPECT_FALSE(Get("k").found());
}

TEST_F(KvServiceTest, RetryWithinSessionIsAppliedOnce) {
  Start();
  Put("warm", "up");
  v1::OpenSessionResponse session;
  ASSERT_EQ(CodeOf(&v1::KVService::Stub::OpenSession, v1::OpenSessionRequest(), &session),
            StatusCode::OK)
      << text_;
  v1::PutRequest request;
  request.set_key("k");
  request.set_value("first");
  request.mutable_request_id()->set_session(session.session());
  request.mutable_request_id()->set_sequence(1);
  v1::PutResponse first;
  v1::PutResponse again;
  ASSERT_EQ(CodeOf(&v1::KVService::Stub::Put, request, &first), StatusCode::OK);
  Put("k", "between");
  ASSERT_EQ(CodeOf(&v1::KVService::Stub::Put, request, &again), StatusCode::OK);
  EXPECT_EQ(first.revision(), again.revision());
  EXPECT_EQ(Get("k").value(), "between");

  v1::CloseSessionRequest close;
  close.set_session(session.session());
  v1::CloseSessionResponse closed;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::CloseSession, close, &closed), StatusCode::OK);
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Put, request, &again), StatusCode::FAILED_PRECONDITION);
  EXPECT_EQ(reason_, "SESSION_EXPIRED");
}

TEST_F(KvServiceTest, RejectsInvalidRequests) {
  Start();
  Put("warm", "up");
  v1::GetResponse got;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Get, v1::GetRequest(), &got),
            StatusCode::INVALID_ARGUMENT);
  EXPECT_EQ(text_, "the key is empty: use at least one byte");
  v1::GetRequest reserved;
  reserved.set_key("\xff\xff\xff\xffsession");
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Get, reserved, &got), StatusCode::INVALID_ARGUMENT);
  v1::PutRequest large;
  large.set_key("k");
  large.set_value(std::string(config_.limits.value_bytes_max + 1, 'v'));
  v1::PutResponse put;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Put, large, &put), StatusCode::INVALID_ARGUMENT);
}

TEST_F(KvServiceTest, TransportRejectsOversizedMessage) {
  Start();
  Put("warm", "up");
  v1::PutRequest request;
  request.set_key("k");
  request.set_value(std::string(config_.limits.MessageBytesMax() + 1, 'v'));
  v1::PutResponse response;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Put, request, &response), StatusCode::RESOURCE_EXHAUSTED);
  Put("k", "still there");
  EXPECT_EQ(Get("k").value(), "still there");
}

TEST_F(KvServiceTest, RejectsOversizedMetadata) {
  Start();
  Put("warm", "up");
  v1::GetRequest request;
  request.set_key("k");
  v1::GetResponse response;
  grpc::ClientContext context;
  context.AddMetadata("ballast", std::string(4 * config_.limits.metadata_bytes_max, 'x'));
  EXPECT_EQ(kv_->Get(&context, request, &response).error_code(), StatusCode::RESOURCE_EXHAUSTED);
  // gRPC may close the connection along with the call, and then reconnects.
  StatusCode next = StatusCode::UNAVAILABLE;
  for (int attempt = 0; attempt < 10 && next == StatusCode::UNAVAILABLE; ++attempt) {
    next = CodeOf(&v1::KVService::Stub::Get, request, &response);
  }
  EXPECT_EQ(next, StatusCode::OK) << text_;
  EXPECT_FALSE(response.found());
}

TEST_F(KvServiceTest, LeaderServesStaleRead) {
  Start();
  Put("k", "v");
  v1::GetRequest request;
  request.set_key("k");
  request.mutable_consistency()->mutable_stale()->set_max_age_ms(10'000);
  v1::GetResponse response;
  EXPECT_EQ(CodeOf(&v1::KVService::Stub::Get, request, &response), StatusCode::OK) << text_;
  EXPECT_EQ(response.value(), "v");
}

TEST_F(KvServiceTest, ExpiredCallsDoNotAffectLaterCalls) {
  Start();
  Put("warm", "up");
  v1::PutRequest request;
  request.set_key("k");
  request.set_value("v");
  for (int i = 0; i < 200; ++i) {
    v1::PutResponse response;
    grpc::ClientContext context;
    context.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                      gpr_time_from_micros(50 * (i % 20), GPR_TIMESPAN)));
    const StatusCode code = kv_->Put(&context, request, &response).error_code();
    EXPECT_TRUE(code == StatusCode::OK || code == StatusCode::DEADLINE_EXCEEDED) << code;
  }
  Put("k", "last");
  EXPECT_EQ(Get("k").value(), "last");
}

TEST_F(KvServiceTest, AcknowledgedWritesSurviveRestart) {
  Start();
  for (int i = 0; i < 100; ++i) {
    Put("key" + std::to_string(i), "value");
  }
  server_.reset();
  Start();
  Put("warm", "up");
  for (int i = 0; i < 100; ++i) {
    EXPECT_TRUE(Get("key" + std::to_string(i)).found()) << i;
  }
}

}  // namespace
}  // namespace firn::server::kv_service_test
