// SPDX-License-Identifier: Apache-2.0
#include "net/endpoint.h"

#include <gtest/gtest.h>

#include <tuple>

namespace firn::net::endpoint_test {
namespace {

TEST(Endpoint, SeparatesTheScheme) {
  using enum Endpoint::Security;
  for (const auto& [text, address, security] :
       {std::tuple{"db1:2379", "db1:2379", kUnspecified},
        {"unix:2379", "unix:2379", kUnspecified},
        {"unix", "unix", kUnspecified},
        {"http://[::1]:1", "[::1]:1", kPlaintext},
        {"https://db1:2379", "db1:2379", kTls},
        {"unix://etcd.socket:2379", "unix://etcd.socket:2379", kPlaintext},
        {"unixs:///run/etcd", "unix:///run/etcd", kTls},
        {"unix:/run/etcd", "unix:///run/etcd", kPlaintext}}) {
    EXPECT_EQ(ParseEndpoint(text).address, address) << text;
    EXPECT_EQ(ParseEndpoint(text).security, security) << text;
  }
}

TEST(Endpoint, AUnixSocketHasNoPort) {
  EXPECT_EQ(WithDefaultPort("https://[::]:0", 7), "https://[::]:7");
  EXPECT_EQ(WithDefaultPort("db1:10", 7), "db1:10");
  EXPECT_EQ(WithDefaultPort("unixs://localhost:0", 7), "unixs://localhost:0");
  EXPECT_EQ(PortOf("http://db1:2379"), 2379);
  EXPECT_EQ(PortOf("unix://db1:2379"), 0);
}

}  // namespace
}  // namespace firn::net::endpoint_test
