// SPDX-License-Identifier: Apache-2.0
#include "client/calls/endpoint_text.h"

#include <gtest/gtest.h>

namespace firn::client::endpoint_text_test {
namespace {

TEST(Endpoint, AcceptsCommonSpellings) {
  for (const char* text : {"db1:7101", " db1:7101\n", "http://db1:7101", "http://db1:7101/",
                           "grpc://db1:7101", "'db1:7101'", "\"db1:7101\"", "db1:7101/"}) {
    EXPECT_EQ(ReadEndpoint(text, false).value(), "db1:7101") << text;
  }
  EXPECT_EQ(ReadEndpoint("https://[::1]:7101", true).value(), "[::1]:7101");
}

TEST(Endpoint, NamesTheInvalidEndpointInTheError) {
  for (const char* text : {"", "db1", "db1:", ":7101", "db1:71x", "db1:0", "db1:70000", "::1:7101",
                           "db1 7101", "db1:7101/path", "ftp://db1:7101", "user@db1:7101",
                           "db1:7101;db2:7101", "a b:7101", "[]:1"}) {
    const Result<std::string> endpoint = ReadEndpoint(text, false);
    ASSERT_FALSE(endpoint) << text;
    EXPECT_EQ(endpoint.error().context, "endpoint '" + std::string(text) + "' is not host:port");
  }
  EXPECT_EQ(ReadEndpoint("https://db1:7101", false).error().context,
            "endpoint 'https://db1:7101' requires TLS, but TLS is not enabled");
}

}  // namespace
}  // namespace firn::client::endpoint_text_test
