// SPDX-License-Identifier: Apache-2.0
//
// GetSpaceUsage and GetLoad on a real server. tests/usage has the commands, users and etcd's API.
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "server/server_testing.h"

namespace firn::server::usage_test {
namespace {

class UsageService : public ServerTest {
 protected:
  void SetUp() override { Start(); }

  v1::GetLoadResponse LoadSince(std::uint64_t since_ns) {
    v1::GetLoadRequest request;
    request.set_since_ns(since_ns);
    v1::GetLoadResponse response;
    grpc::ClientContext context;
    EXPECT_TRUE(storage_->GetLoad(&context, request, &response).ok());
    return response;
  }

  void StreamFrom(const std::string& start) {
    v1::ScanRequest request;
    request.set_start(start);
    grpc::ClientContext context;
    const auto reader = kv_->ScanStream(&context, request);
    for (v1::ScanResponse page; reader->Read(&page);) {
    }
    EXPECT_TRUE(reader->Finish().ok());
  }
};

TEST_F(UsageService, CountsConcurrentCallsAndStreamsWhileSpaceIsMeasured) {
  constexpr int kRounds = 100;
  const std::string value(1'000, 'v');
  Put("scan/1", value);
  std::uint64_t since = LoadSince(0).until_ns();
  std::atomic<int> running{2};
  const std::jthread writer([&] {
    for (int i = 0; i < kRounds; ++i) {
      Put("put/" + std::to_string(i), value);
    }
    --running;
  });
  const std::jthread scanner([&] {
    for (int i = 0; i < kRounds; ++i) {
      StreamFrom("scan/");
    }
    --running;
  });
  std::map<std::string, v1::LoadSample> sums;  // By the key's first letter.
  v1::GetSpaceUsageResponse space;
  for (bool was_running = true; was_running;) {
    was_running = running > 0;
    const v1::GetLoadResponse load = LoadSince(since);
    since = load.until_ns();
    for (const v1::LoadSample& sample : load.samples()) {
      EXPECT_EQ(sample.client(), "127.0.0.1");
      EXPECT_NE(sample.method(), "firn.v1.StorageService/GetLoad");
      v1::LoadSample& sum = sums[sample.key().substr(0, 1)];
      sum.set_requests(sum.requests() + sample.requests());
      sum.set_bytes_in(sum.bytes_in() + sample.bytes_in());
      sum.set_bytes_out(sum.bytes_out() + sample.bytes_out());
      sum.set_seconds(sum.seconds() + sample.seconds());
    }
    grpc::ClientContext context;
    EXPECT_TRUE(storage_->GetSpaceUsage(&context, {}, &space).ok());
  }
  EXPECT_NEAR(sums["p"].requests(), kRounds, kRounds * 0.2);
  EXPECT_NEAR(sums["p"].bytes_in(), kRounds * 1'010, kRounds * 200);
  EXPECT_GT(sums["p"].seconds(), 0);
  EXPECT_NEAR(sums["s"].requests(), kRounds, kRounds * 0.2);
  EXPECT_NEAR(sums["s"].bytes_out(), kRounds * 1'020, kRounds * 200);
  ASSERT_GT(space.apis_size(), 0);
  EXPECT_EQ(space.apis(0).api(), v1::API_FIRN);
  ASSERT_GT(space.apis(0).prefixes_size(), 0);
  EXPECT_EQ(space.apis(0).prefixes(0).prefix(), "put/");
  EXPECT_EQ(space.apis(0).prefixes(0).space().keys(), std::uint64_t{kRounds});
}

TEST_F(UsageService, RejectsAQueryAboveItsLimits) {
  std::vector<v1::GetSpaceUsageRequest> requests(5);
  requests[0].set_depth(33);
  requests[1].set_limit(1'001);
  requests[2].set_separators(std::string(257, '/'));
  requests[3].set_prefix(std::string(70'000, 'k'));
  requests[4].set_api(static_cast<v1::Api>(3));
  for (const v1::GetSpaceUsageRequest& request : requests) {
    grpc::ClientContext context;
    v1::GetSpaceUsageResponse response;
    EXPECT_EQ(storage_->GetSpaceUsage(&context, request, &response).error_code(),
              grpc::StatusCode::INVALID_ARGUMENT);
  }
}

}  // namespace
}  // namespace firn::server::usage_test
