// SPDX-License-Identifier: Apache-2.0
#include "server/page_addresses.h"

#include <gtest/gtest.h>

namespace firn::server::page_addresses_test {
namespace {

TEST(PageAddresses, LinksOnlyToAPageThatClientsCanReach) {
  Config config;
  EXPECT_EQ(PageUrl(config, "127.0.0.1:7301", "127.0.0.1:7101"), "http://127.0.0.1:7301/");
  EXPECT_EQ(PageUrl(config, "127.0.0.1:7301", "db1:7101"), "");
  EXPECT_EQ(PageUrl(config, "", "db1:7101"), "");
  EXPECT_EQ(PageUrl(config, "[::]:7301", "[fd00::1]:7101"), "http://[fd00::1]:7301/");
  config.http_listen = "https://10.0.0.1:7301";
  EXPECT_EQ(PageUrl(config, "10.0.0.1:7301", "db1:7101"), "https://10.0.0.1:7301/");
}

TEST(PageAddresses, NoticesAPageThatIsMoreExposedThanTheClientPort) {
  const auto is_more_exposed = [](const char* listen, const char* http_listen) {
    Config config;
    config.listen = listen;
    config.http_listen = http_listen;
    return PortProtectionOf(config).is_more_exposed;
  };
  EXPECT_TRUE(is_more_exposed("127.0.0.1:7101", "0.0.0.0:7301"));
  EXPECT_TRUE(is_more_exposed("10.0.0.1:7101", "0.0.0.0:7301"));
  EXPECT_FALSE(is_more_exposed("10.0.0.1:7101", "https://10.0.0.1:7301"));
  EXPECT_FALSE(is_more_exposed("0.0.0.0:7101", "10.0.0.1:7301"));
}

}  // namespace
}  // namespace firn::server::page_addresses_test
