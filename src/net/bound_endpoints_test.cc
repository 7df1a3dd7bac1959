// SPDX-License-Identifier: Apache-2.0
#include "net/bound_endpoints.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <optional>

#include "env/testing/temporary_directory.h"
#include "net/endpoint.h"

namespace firn::net::bound_endpoints_test {
namespace {

class BoundEndpointsTest : public testing::Test {
 protected:
  const TemporaryDirectory directory_;
  const std::string path_ = directory_ / "socket:0";
  const std::string url_ = "unix://" + path_;
};

TEST_F(BoundEndpointsTest, LaterEndpointsShareTheFirstPort) {
  const BoundEndpoints bound =
      BoundEndpoints::Bind(url_ + ",http://127.0.0.1:0,https://127.0.0.1:0,127.0.0.2:0").value();
  const std::string port = std::to_string(PortOf(bound.address));
  EXPECT_EQ(bound.list, url_ + ",http://127.0.0.1:" + port + ",https://127.0.0.1:" + port +
                            ",127.0.0.2:" + port);
  ASSERT_EQ(bound.sockets.size(), 3U);
  EXPECT_TRUE(bound.sockets[1].has_tls_scheme && bound.sockets[1].has_plaintext_scheme);
}

TEST_F(BoundEndpointsTest, AListenerTakesOverAReservationAndDeletesItsFile) {
  std::optional reserved = BoundEndpoints::Bind(url_ + ",127.0.0.1:0").value();
  std::optional listener = BoundEndpoints::Bind(reserved->list).value();
  listener->Listen().value();
  reserved.reset();
  EXPECT_EQ(BoundEndpoints::Bind(url_).error().code, ErrorCode::kBusy);
  EXPECT_TRUE(std::filesystem::is_socket(path_));
  listener.reset();
  EXPECT_FALSE(std::filesystem::exists(path_));
}

TEST_F(BoundEndpointsTest, KeepsAFileThatIsNotASocket) {
  std::ofstream(path_) << "data";
  EXPECT_TRUE(BoundEndpoints::Bind(url_).error().context.ends_with("is not a socket"));
  EXPECT_EQ(std::filesystem::file_size(path_), 4U);
}

TEST_F(BoundEndpointsTest, RejectsAPathThatWouldBeTruncated) {
  EXPECT_EQ(BoundEndpoints::Bind(url_ + std::string(108, 'x')).error().code,
            ErrorCode::kInvalidArgument);
}

}  // namespace
}  // namespace firn::net::bound_endpoints_test
