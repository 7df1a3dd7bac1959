// SPDX-License-Identifier: Apache-2.0
#include "client/database/discovery.h"

#include <gtest/gtest.h>

namespace firn::client::discovery_test {
namespace {

// The URL's first address reaches the member that advertises `own`.
std::string RoutesFor(const char* location, const char* own, const char* leader) {
  const ClusterUrl url = ParseClusterUrl(location).value();
  const Routes routes = RoutesOf(
      url, url.endpoints[0], {.node_id = 1, .leader_id = 2, .members = {{1, own}, {2, leader}}});
  std::string text = routes.is_direct ? "direct" : "indirect";
  for (const std::string& endpoint : routes.endpoints) {
    text += " " + endpoint;
  }
  return text;
}

TEST(Discovery, AddsTheOtherMembers) {
  EXPECT_EQ(RoutesFor("firn://a:1", "a:1", "b:1"), "direct a:1 b:1");
  EXPECT_EQ(RoutesFor("firn://localhost:1", "127.0.0.1:1", "127.0.0.1:2"),
            "direct localhost:1 127.0.0.1:2");
  EXPECT_EQ(RoutesFor("firn://a:1,b:1", "a.example:1", "b.example:1"),
            "indirect a:1 b:1 b.example:1");
  EXPECT_EQ(RoutesFor("firn://proxy:1", "a:1", "b:1"), "indirect proxy:1 b:1");
}

TEST(Discovery, StaysOnATunnelAndAvoidsTheLoopbackOfAnotherMachine) {
  EXPECT_EQ(RoutesFor("firn://localhost:9", "127.0.0.1:1", "127.0.0.1:2"), "indirect localhost:9");
  EXPECT_EQ(RoutesFor("firn+unix:///s", "a:1", "b:1"), "indirect unix:///s");
  EXPECT_EQ(RoutesFor("firn://a:1,a:2", "127.0.0.1:1", "127.0.0.1:2"), "indirect a:1 a:2");
}

}  // namespace
}  // namespace firn::client::discovery_test
