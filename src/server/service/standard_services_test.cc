// SPDX-License-Identifier: Apache-2.0
//
// Tests the standard gRPC health and reflection services.
#include <grpcpp/generic/generic_stub.h>

#include "base/wait_testing.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "rpc/server_call.h"
#include "server/server_testing.h"

namespace firn::server::standard_services_test {
namespace {

namespace health = grpc::health::v1;
using Status = health::HealthCheckResponse;

class HealthTest : public ServerTest {
 protected:
  HealthTest() {
    Start();
    health_ = health::Health::NewStub(channel_);
  }
  static health::HealthCheckRequest Of(const std::string& service) {
    health::HealthCheckRequest request;
    request.set_service(service);
    return request;
  }
  void AwaitServing() {
    WaitUntil([&] {
      grpc::ClientContext context;
      Status response;
      EXPECT_TRUE(health_->Check(&context, Of(""), &response).ok());
      return response.status() == Status::SERVING;
    });
  }

  std::unique_ptr<health::Health::Stub> health_;
};

TEST_F(HealthTest, AServerIsHealthyOnceItHasALeader) {
  AwaitServing();
  for (const char* service :
       {"firn.v1.KVService", "firn.v1.StorageService", "firn.v1.DatabaseService"}) {
    grpc::ClientContext context;
    Status response;
    ASSERT_TRUE(health_->Check(&context, Of(service), &response).ok());
    EXPECT_EQ(response.status(), Status::SERVING) << service;
  }
  grpc::ClientContext context;
  Status response;
  EXPECT_EQ(health_->Check(&context, Of("nobody's"), &response).error_code(),
            grpc::StatusCode::NOT_FOUND);
}

TEST_F(HealthTest, ListReportsTheServerAndEveryService) {
  AwaitServing();
  grpc::ClientContext context;
  health::HealthListResponse response;
  ASSERT_TRUE(health_->List(&context, {}, &response).ok());
  EXPECT_EQ(response.statuses().size(), 5U);
  EXPECT_EQ(response.statuses().at("").status(), Status::SERVING);
  EXPECT_EQ(response.statuses().at("firn.v1.KVService").status(), Status::SERVING);
}

TEST_F(HealthTest, WatchReportsDraining) {
  AwaitServing();
  grpc::ClientContext context;
  const auto watch = health_->Watch(&context, Of("firn.v1.KVService"));
  Status response;
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), Status::SERVING);
  server_->Drain().value();
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), Status::NOT_SERVING);
  server_.reset();
  EXPECT_FALSE(watch->Read(&response));
}

TEST_F(HealthTest, WatchReportsUnknownService) {
  grpc::ClientContext context;
  const auto watch = health_->Watch(&context, Of("nobody's"));
  Status response;
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), Status::SERVICE_UNKNOWN);
  context.TryCancel();
  EXPECT_EQ(watch->Finish().error_code(), grpc::StatusCode::CANCELLED);
}

// No generated header is available; the bytes encode ServerReflectionRequest{list_services: "*"}.
TEST_F(HealthTest, ReflectionListsTheServices) {
  const std::string bytes = "\x3a\x01*";
  grpc::Slice slice(bytes);
  const grpc::ByteBuffer request(&slice, 1);
  grpc::GenericStub stub(channel_);
  grpc::ClientContext context;
  grpc::CompletionQueue queue;
  const auto call = stub.PrepareCall(
      &context, "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", &queue);
  const auto happened = [&queue] {
    void* tag = nullptr;
    bool ok = false;
    return queue.Next(&tag, &ok) && ok;
  };
  call->StartCall(nullptr);
  ASSERT_TRUE(happened());
  call->Write(request, nullptr);
  ASSERT_TRUE(happened());
  grpc::ByteBuffer response;
  call->Read(&response, nullptr);
  ASSERT_TRUE(happened());
  call->WritesDone(nullptr);
  ASSERT_TRUE(happened());
  grpc::Status status;
  call->Finish(&status, nullptr);
  ASSERT_TRUE(happened());
  EXPECT_TRUE(status.ok()) << status.error_message();
  grpc::Slice whole;
  ASSERT_TRUE(response.DumpToSingleSlice(&whole).ok());
  const std::string text(reinterpret_cast<const char*>(whole.begin()), whole.size());
  for (const char* service :
       {"firn.v1.KVService", "firn.v1.StorageService", "firn.v1.ClusterService",
        "firn.v1.DatabaseService", "grpc.health.v1.Health"}) {
    EXPECT_NE(text.find(service), std::string::npos) << service;
  }
}

grpc::StatusCode CodeOfCall(const std::shared_ptr<grpc::Channel>& channel,
                            grpc::ClientContext& context, const std::string& path,
                            const grpc::ByteBuffer& request) {
  grpc::GenericStub stub(channel);
  grpc::CompletionQueue queue;
  const auto call = stub.PrepareUnaryCall(&context, path, request, &queue);
  call->StartCall();
  grpc::ByteBuffer response;
  grpc::Status status;
  call->Finish(&response, &status, nullptr);
  void* tag = nullptr;
  bool ok = false;
  EXPECT_TRUE(queue.Next(&tag, &ok));
  return status.error_code();
}

TEST_F(HealthTest, HealthAndReflectionTakeOnlySmallMessages) {
  grpc::Slice large(std::string(rpc::kAnonymousMessageBytesMax + 1, 'x'));
  for (const char* path : {"/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch",
                           "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"}) {
    for (const auto compression : {GRPC_COMPRESS_NONE, GRPC_COMPRESS_GZIP}) {
      grpc::ClientContext context;
      context.set_compression_algorithm(compression);
      EXPECT_EQ(CodeOfCall(channel_, context, path, grpc::ByteBuffer(&large, 1)),
                grpc::StatusCode::RESOURCE_EXHAUSTED)
          << path;
    }
  }
}

TEST_F(HealthTest, ReflectionIsConfiguredPerServer) {
  const auto offers_reflection = [](const std::shared_ptr<grpc::Channel>& channel) {
    grpc::ClientContext context;
    return CodeOfCall(channel, context,
                      "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
                      {}) != grpc::StatusCode::UNIMPLEMENTED;
  };
  const std::unique_ptr<Server> first = std::move(server_);
  const std::shared_ptr<grpc::Channel> to_first = channel_;
  config_.data = directory_ / "second";
  config_.reflection = false;
  Start();
  EXPECT_FALSE(offers_reflection(channel_));
  EXPECT_TRUE(offers_reflection(to_first));
}

}  // namespace
}  // namespace firn::server::standard_services_test
