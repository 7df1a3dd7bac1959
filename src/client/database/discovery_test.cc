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
  std::string text = routes.follows_redirects ? "follows" : "forwards";
  for (const std::string& endpoint : routes.endpoints) {
    text += (endpoint == routes.leader ? " *" : " ") + endpoint;
  }
  return text;
}

std::string LoginFor(const char* location, std::vector<std::string_view> etcd_urls) {
  const ClusterUrl url = ParseClusterUrl(location).value();
  return LoginEndpointOf(url, url.endpoints[0], {.etcd_urls = std::move(etcd_urls)});
}

TEST(Discovery, AddsTheOtherMembers) {
  EXPECT_EQ(RoutesFor("firn://a:1", "a:1", "b:1"), "follows a:1 *b:1");
  EXPECT_EQ(RoutesFor("firn://localhost:1", "127.0.0.1:1", "127.0.0.1:2"),
            "follows localhost:1 *127.0.0.1:2");
  EXPECT_EQ(RoutesFor("firn://a:1,b:1", "a.example:1", "b.example:1"),
            "follows a:1 b:1 b.example:1");
  EXPECT_EQ(RoutesFor("firn://proxy:1", "a:1", "b:1"), "forwards proxy:1 b:1");
}

TEST(Discovery, StaysOnATunnelAndAvoidsTheLoopbackOfAnotherMachine) {
  EXPECT_EQ(RoutesFor("firn://localhost:9", "127.0.0.1:1", "127.0.0.1:2"), "forwards localhost:9");
  EXPECT_EQ(RoutesFor("firn+unix:///s", "a:1", "b:1"), "forwards unix:///s");
  EXPECT_EQ(RoutesFor("firn://a:1,a:2", "127.0.0.1:1", "127.0.0.1:2"), "forwards a:1 a:2");
}

TEST(Discovery, SendsAPasswordOnlyToTheMembersMachineAndKeepsTls) {
  EXPECT_EQ(LoginFor("firn://a", {"http://127.0.0.1:2", "http://a.example:3"}), "a.example:3");
  EXPECT_EQ(LoginFor("firn://a", {"unix:///e", "http://127.0.0.1:2"}), "a:2");
  EXPECT_EQ(LoginFor("firn+unix:///s", {"http://0.0.0.0:2"}), "localhost:2");
  EXPECT_EQ(LoginFor("firns://a", {"http://a:2"}), "");
  EXPECT_EQ(LoginFor("firns://a", {"http://a:2", "https://a:3"}), "a:3");
}

}  // namespace
}  // namespace firn::client::discovery_test
