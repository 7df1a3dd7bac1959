// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/cross_origin.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::rpc::cross_origin_test {
namespace {

TEST(Origin, DetectsCrossOriginRequests) {
  const auto is_other = [](const std::string& origin, const std::string& host) {
    return IsFromAnotherOrigin({.headers = {{"host", host}, {"origin", origin}}});
  };
  EXPECT_FALSE(is_other("http://db:2379", "db:2379"));
  EXPECT_FALSE(is_other("http://DB", "db:80"));
  EXPECT_FALSE(is_other("https://db", "db"));
  EXPECT_TRUE(is_other("http://evil.example", "db:2379"));
  EXPECT_TRUE(is_other("http://db:8080", "db:2379"));
  EXPECT_TRUE(is_other("null", "db:2379"));
  EXPECT_TRUE(is_other("http://", ""));
  EXPECT_FALSE(IsFromAnotherOrigin({.headers = {{"host", "db"}}})) << "as programs ask";
  EXPECT_TRUE(IsFromAnotherOrigin({.headers = {{"host", "db"}, {"sec-fetch-site", "cross-site"}}}));
}

}  // namespace

}  // namespace firn::rpc::cross_origin_test
