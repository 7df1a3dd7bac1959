// SPDX-License-Identifier: Apache-2.0
//
// Tests the client over real gRPC against a scripted in-process service.
#include "client/client.h"

#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>

#include <deque>
#include <future>
#include <map>
#include <thread>

#include "base/check.h"
#include "base/mutex.h"
#include "client/client_testing.h"
#include "client/http2/advice.h"
#include "client/http2/http2_transport.h"
#include "firn/v1/kv.grpc.pb.h"

namespace firn::client::client_test {
namespace {

using std::chrono::milliseconds;

struct Scripted {
  grpc::StatusCode code = grpc::StatusCode::OK;
  std::map<std::string, std::string> trailers;
};

// A node that returns the scripted failures and then succeeds. Applies each request id once.
class FakeNode final : public v1::KVService::Service {
 public:
  FakeNode() {
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
  }
  ~FakeNode() override { Stop(); }

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  void Stop() {
    if (server_) {
      server_->Shutdown();
      server_->Wait();
      server_.reset();
    }
  }
  void Fail(Scripted scripted) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    script_.push_back(std::move(scripted));
  }
  // Blocks until every scripted failure has been returned.
  void AwaitScriptEnd() FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    while (!script_.empty()) {
      script_ended_.Wait(mutex_);
    }
  }
  std::uint64_t applied() const FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    return revision_;
  }

  grpc::Status OpenSession(grpc::ServerContext* context, const v1::OpenSessionRequest*,
                           v1::OpenSessionResponse* response) override {
    grpc::Status status = NextStatus(*context);
    const MutexLock lock(mutex_);
    response->set_session(status.ok() ? next_session_++ : 0);
    return status;
  }

  // Applies the write before failing, so the client cannot know the outcome.
  grpc::Status Put(grpc::ServerContext* context, const v1::PutRequest* request,
                   v1::PutResponse* response) override {
    {
      const MutexLock lock(mutex_);
      const v1::RequestId& id = request->request_id();
      std::uint64_t& revision = results_[id.session()][id.sequence()];
      revision = revision == 0 ? ++revision_ : revision;
      value_ = request->value();
      response->set_revision(revision);
    }
    return NextStatus(*context);
  }

  // The script sets the final status. A scan from "silence" hangs instead.
  grpc::Status ScanStream(grpc::ServerContext* context, const v1::ScanRequest* request,
                          grpc::ServerWriter<v1::ScanResponse>* writer) override {
    for (int page = 0; page < kPages; ++page) {
      v1::ScanResponse response;
      for (int entry = 0; entry < 10; ++entry) {
        response.add_entries()->set_key("k" + std::to_string(page * 10 + entry));
        response.mutable_entries(entry)->set_value(std::string(10'000, 'v'));
      }
      if (!writer->Write(response)) {
        return grpc::Status::CANCELLED;
      }
    }
    if (request->start() == "silence") {
      AwaitCancellation(*context);
      return grpc::Status::CANCELLED;
    }
    return NextStatus(*context);
  }
  static constexpr int kPages = 30;

  grpc::Status Get(grpc::ServerContext* context, const v1::GetRequest* request,
                   v1::GetResponse* response) override {
    if (request->key() == "silence") {
      AwaitCancellation(*context);
      return grpc::Status::CANCELLED;
    }
    const MutexLock lock(mutex_);
    response->set_found(!value_.empty());
    response->set_value(value_);
    return grpc::Status::OK;
  }

 private:
  void AwaitCancellation(grpc::ServerContext& context) FIRN_EXCLUDES(mutex_) {
    while (!context.IsCancelled()) {
      const MutexLock lock(mutex_);
      cancelled_.WaitFor(mutex_, milliseconds(1));
    }
  }
  grpc::Status NextStatus(grpc::ServerContext& context) FIRN_EXCLUDES(mutex_) {
    const MutexLock lock(mutex_);
    if (script_.empty()) {
      return grpc::Status::OK;
    }
    const Scripted scripted = script_.front();
    script_.pop_front();
    script_ended_.NotifyAll();
    for (const auto& [name, value] : scripted.trailers) {
      context.AddTrailingMetadata(name, value);
    }
    return {scripted.code, scripted.code == grpc::StatusCode::OK ? "" : "as scripted"};
  }

  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
  mutable Mutex mutex_;
  ConditionVariable cancelled_;
  ConditionVariable script_ended_;
  std::deque<Scripted> script_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t next_session_ FIRN_GUARDED_BY(mutex_) = 77;
  std::map<std::uint64_t, std::map<std::uint64_t, std::uint64_t>> results_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t revision_ FIRN_GUARDED_BY(mutex_) = 0;
  std::string value_ FIRN_GUARDED_BY(mutex_);
};

TEST(ClientOverGrpc, PutsAndGets) {
  FakeNode node;
  const auto client = Client::Make({.endpoints = {node.address()}}).value();
  EXPECT_EQ(GetValue(*client, "k").value(), std::nullopt);
  const std::string value("\0\xff v", 4);
  EXPECT_EQ(PutValue(*client, "k", value).value(), 1U);
  EXPECT_EQ(GetValue(*client, "k").value(), value);
}

TEST(ClientOverGrpc, ReadsTheReasonFromTheTrailers) {
  FakeNode leader;
  FakeNode follower;
  follower.Fail({.code = grpc::StatusCode::FAILED_PRECONDITION,
                 .trailers = {{"firn-reason", "NOT_LEADER"}, {"firn-leader", leader.address()}}});
  const auto client = Client::Make({.endpoints = {follower.address()}}).value();
  EXPECT_EQ(PutValue(*client, "k", "v").value(), 1U);
  EXPECT_EQ(leader.applied(), 1U);
  EXPECT_EQ(follower.applied(), 0U);
  EXPECT_EQ(client->leader(), leader.address());
}

TEST(ClientOverGrpc, IgnoresMalformedTrailers) {
  FakeNode node;
  node.Fail({.code = grpc::StatusCode::FAILED_PRECONDITION,
             .trailers = {{"firn-reason", "WORSE_THAN_EVER"},
                          {"firn-leader-id", "-1"},
                          {"firn-retry-after-ms", "soon"}}});
  const auto client = Client::Make({.endpoints = {node.address()}}).value();
  EXPECT_EQ(PutValue(*client, "k", "v").error().kind, FailureKind::kRefused);
}

TEST(ClientOverGrpc, AppliesAWriteOnceWhenItsResponseIsLost) {
  FakeNode node;
  const auto client = Client::Make({.endpoints = {node.address()}}).value();
  EXPECT_EQ(PutValue(*client, "k", "v").value(), 1U);
  for (int i = 0; i < 3; ++i) {
    node.Fail({.code = grpc::StatusCode::UNAVAILABLE, .trailers = {}});
  }
  EXPECT_EQ(PutValue(*client, "k", "w").value(), 2U);
  EXPECT_EQ(node.applied(), 2U);
}

TEST(ClientOverGrpc, SkipsADeadNode) {
  auto dead = std::make_unique<FakeNode>();
  const std::string address = dead->address();
  dead.reset();
  FakeNode node;
  const auto client = Client::Make({.endpoints = {address, node.address()}}).value();
  EXPECT_EQ(PutValue(*client, "k", "v").value(), 1U);
}

TEST(ClientOverGrpc, ReportsAnUnsentRequestAsNotApplied) {
  auto dead = std::make_unique<FakeNode>();
  const std::string address = dead->address();
  dead.reset();
  const auto client =
      Client::Make({.endpoints = {address}, .absence_timeout = milliseconds(1)}).value();
  const Reply<std::uint64_t> put = PutValue(*client, "k", "v");
  EXPECT_EQ(put.error().kind, FailureKind::kUnavailable);
  EXPECT_NE(put.error().context.find("Connection refused"), std::string::npos);
  v1::RemoveMemberRequest request;
  EXPECT_EQ(client->Call(request).error().kind, FailureKind::kUnavailable);
}

TEST(ClientOverGrpc, ExplainsGrpcErrorMessages) {
  const auto text = [](rpc::RpcCode code, const std::string& words) {
    Attempt attempt{.code = code, .text = words, .was_sent = false};
    http2::AddAdvice(attempt);
    return attempt.text;
  };
  EXPECT_EQ(text(rpc::RpcCode::kDeadlineExceeded, "Deadline Exceeded"),
            "timed out waiting for a response");
  const std::string unconnected = "failed to connect to all addresses; last error: ";
  EXPECT_EQ(text(rpc::RpcCode::kUnavailable, unconnected + "Socket closed"),
            unconnected + "Socket closed; the node may require TLS or a client certificate");
  EXPECT_EQ(text(rpc::RpcCode::kUnavailable, unconnected + "wrong version number"),
            unconnected + "wrong version number; the node does not use TLS");
  EXPECT_TRUE(text(rpc::RpcCode::kUnavailable, unconnected + "TLS handshake failed")
                  .ends_with("from another authority"));
}

TEST(ClientOverGrpc, SendAndWaitReturnsTheTrailersAndDoesNotRetry) {
  FakeNode node;
  const std::string proof("\0\xff", 2);
  node.Fail({.code = grpc::StatusCode::UNAVAILABLE, .trailers = {{"proof-bin", proof}}});
  const OutgoingRequest outgoing{.path = MethodOf<v1::OpenSessionRequest>::kInfo.path,
                                 .endpoint = node.address(),
                                 .timeout = std::chrono::minutes(1)};
  v1::OpenSessionResponse response;
  const std::shared_ptr<Transport> transport = MakeHttp2Dependencies({}).transport;
  const Attempt failed = SendAndWait(*transport, outgoing);
  EXPECT_EQ(failed.code, rpc::RpcCode::kUnavailable);
  EXPECT_EQ(failed.text, "as scripted");
  EXPECT_EQ(TrailerOf(failed.trailers, "proof-bin"), proof);
  EXPECT_TRUE(response.ParseFromString(SendAndWait(*transport, outgoing).response));
  EXPECT_EQ(response.session(), 77U);
}

TEST(ClientOverGrpc, RejectsAnOversizedRequestImmediately) {
  FakeNode node;  // Uses gRPC's default limit of 4 MiB.
  const auto client = Client::Make({.endpoints = {node.address()}}).value();
  const Reply<std::uint64_t> put = PutValue(*client, "k", std::string(std::size_t{5} << 20, 'v'));
  EXPECT_EQ(put.error().kind, FailureKind::kRefused);
  EXPECT_NE(put.error().context.find("the request exceeds the node's size limit"),
            std::string::npos);
}

TEST(ClientOverGrpc, ASilentNodeCostsOneAttempt) {
  FakeNode node;
  const auto client = Client::Make({.endpoints = {node.address()},
                                    .timeout = milliseconds(60),
                                    .attempt_timeout = milliseconds(20)})
                          .value();
  EXPECT_EQ(GetValue(*client, "silence").error().kind, FailureKind::kUnavailable);
}

// A unary call to a stalled stream simulates a partial response.
TEST(ClientOverGrpc, DistinguishesAPartialResponseFromNoResponse) {
  FakeNode node;
  const std::shared_ptr<Transport> transport = MakeHttp2Dependencies({}).transport;
  const auto has_begun = [&](const char* path, const std::string& request, milliseconds timeout) {
    std::promise<Attempt> landed;
    transport->Send(
        {.path = path, .endpoint = node.address(), .request = request, .timeout = timeout},
        [&landed](Attempt attempt) { landed.set_value(std::move(attempt)); });
    const Attempt attempt = landed.get_future().get();
    EXPECT_EQ(attempt.code, rpc::RpcCode::kDeadlineExceeded) << attempt.text;
    return attempt.has_begun;
  };
  v1::GetRequest get;
  get.set_key("silence");
  EXPECT_FALSE(has_begun("/firn.v1.KVService/Get", get.SerializeAsString(), milliseconds(20)));
  v1::ScanRequest scan;
  scan.set_start("silence");
  milliseconds timeout(50);
  while (!has_begun("/firn.v1.KVService/ScanStream", scan.SerializeAsString(), timeout)) {
    timeout *= 2;  // The machine is busy.
  }
}

TEST(ClientOverGrpc, DestructorCancelsUnansweredCalls) {
  FakeNode node;
  auto client =
      Client::Make({.endpoints = {node.address()}, .attempt_timeout = milliseconds(600'000)})
          .value();
  Mutex mutex;
  std::vector<FailureKind> ends;
  for (int i = 0; i < 3; ++i) {
    v1::GetRequest request;
    request.set_key("silence");
    client->Start(request, {.timeout = milliseconds(600'000)},
                  [&](const Reply<v1::GetResponse>& reply) {
                    const MutexLock lock(mutex);
                    ends.push_back(reply.error().kind);
                  });
  }
  client.reset();
  EXPECT_EQ(ends, (std::vector<FailureKind>(3, FailureKind::kClosed)));
}

TEST(ClientOverGrpc, CanBeDestroyedRightAfterACall) {
  FakeNode node;
  for (int i = 0; i < 100; ++i) {
    const auto client = Client::Make({.endpoints = {node.address()}}).value();
    EXPECT_TRUE(GetValue(*client, "k"));
  }
}

TEST(ClientOverGrpc, CanBeDestroyedDuringBackoff) {
  FakeNode node;
  for (int i = 0; i < 20; ++i) {
    std::optional<FailureKind> end;
    auto client = Client::Make({.endpoints = {node.address()}}).value();
    ASSERT_TRUE(PutValue(*client, "k", "opens the session"));
    node.Fail({.code = grpc::StatusCode::RESOURCE_EXHAUSTED,
               .trailers = {{"firn-reason", "OVERLOADED"}, {"firn-retry-after-ms", "60000"}}});
    v1::PutRequest request;
    client->Start(request, {.timeout = milliseconds(600'000)},
                  [&](const Reply<v1::PutResponse>& reply) { end = reply.error().kind; });
    node.AwaitScriptEnd();
    client.reset();
    // kUnknownOutcome if the rejection had not arrived yet.
    EXPECT_TRUE(end == FailureKind::kClosed || end == FailureKind::kUnknownOutcome);
  }
}

class StreamOverGrpc : public ::testing::Test {
 protected:
  std::unique_ptr<ResponseStream> Open(const std::string& start = "") {
    v1::ScanRequest request;
    request.set_start(start);
    return transport_->Open({.path = "/firn.v1.KVService/ScanStream",
                             .endpoint = node_.address(),
                             .request = request.SerializeAsString()});
  }
  static Attempt Next(ResponseStream& stream, milliseconds timeout = milliseconds(600'000)) {
    const auto read = std::make_shared<std::promise<Attempt>>();
    std::future<Attempt> attempt = read->get_future();
    stream.Read(timeout, [read](const Attempt& result) { read->set_value(result); });
    return attempt.get();
  }
  static void ReadPages(ResponseStream& stream, int pages = FakeNode::kPages) {
    for (int page = 0; page < pages; ++page) {
      v1::ScanResponse response;
      ASSERT_TRUE(response.ParseFromString(Next(stream).response));
      ASSERT_EQ(response.entries_size(), 10);
      EXPECT_EQ(response.entries(0).key(), "k" + std::to_string(page * 10));
    }
  }

  FakeNode node_;
  std::shared_ptr<Transport> transport_ = MakeHttp2Dependencies({}).transport;
};

TEST_F(StreamOverGrpc, YieldsItsMessagesAndThenItsStatus) {
  const auto stream = Open();
  ReadPages(*stream);
  EXPECT_TRUE(Next(*stream).is_end);
  EXPECT_TRUE(Next(*stream).is_end);
  node_.Fail({.code = grpc::StatusCode::UNAVAILABLE, .trailers = {{"firn-reason", "DRAINING"}}});
  const auto breaks = Open();
  ReadPages(*breaks);
  EXPECT_EQ(Next(*breaks).detail.reason, Reason::kDraining);
}

TEST_F(StreamOverGrpc, TimesOutWhenItStalls) {
  const auto stream = Open("silence");
  ReadPages(*stream);
  EXPECT_EQ(Next(*stream, milliseconds(50)).text, "timed out reading from the stream");
}

TEST_F(StreamOverGrpc, CanBeAbandonedMidwayAndOutliveItsTransport) {
  for (int i = 0; i < 20; ++i) {
    transport_ = MakeHttp2Dependencies({}).transport;
    const auto taken = Open();
    ReadPages(*taken, i);
    const auto never_taken = Open();
    if (i % 2 == 0) {
      transport_.reset();
    }
  }
}

TEST_F(StreamOverGrpc, CancelAllInterruptsABlockedRead) {
  const auto stream = Open("silence");
  ReadPages(*stream);
  const std::jthread closer([this] { transport_->CancelAll(); });
  EXPECT_EQ(Next(*stream).code, rpc::RpcCode::kCancelled);
}

TEST(ClientOverGrpc, ConcurrentWritesGetDistinctIds) {
  constexpr int kWrites = 2'000;  // More than the window of a session.
  FakeNode node;
  struct Tally {
    Mutex mutex;
    ConditionVariable changed;
    int done FIRN_GUARDED_BY(mutex) = 0;
  } tally;
  {
    const auto client = Client::Make({.endpoints = {node.address()}}).value();
    for (int i = 0; i < kWrites; ++i) {
      v1::PutRequest request;
      request.set_key("k");
      request.set_value("v");
      client->Start(request, {.timeout = milliseconds(120'000)},
                    [&](const Reply<v1::PutResponse>& reply) {
                      const MutexLock lock(tally.mutex);
                      tally.done += reply.has_value() ? 1 : 0;
                      tally.changed.NotifyOne();
                    });
    }
    const MutexLock lock(tally.mutex);
    while (tally.done < kWrites) {
      tally.changed.Wait(tally.mutex);
    }
  }
  EXPECT_EQ(node.applied(), kWrites);
}

}  // namespace
}  // namespace firn::client::client_test
