// SPDX-License-Identifier: Apache-2.0
#include "client/calls/metadata.h"

#include <gtest/gtest.h>

#include "base/saved_text.h"
#include "client/client.h"

namespace firn::client::metadata_test {
namespace {

using namespace std::string_literals;

TEST(Token, IgnoresHowItWasSaved) {
  for (const std::string& saved :
       {"a.1"s, "a.1\n"s, "a.1\r"s, "a.1\r\n\r\n"s, " a.1\t"s, "\xef\xbb\xbf"s + "a.1\r\n",
        "\xff\xfe"s + "a\0.\0001\0\r\0\n\0"s, "\xfe\xff\0a\0.\0001\0\n"s}) {
    EXPECT_EQ(ReadToken(saved).value(), "a.1");
  }
  EXPECT_EQ(ReadToken("Bearer a.1").value(), "Bearer a.1");
  EXPECT_EQ(ReadToken("\r\n").value(), "");
}

TEST(Token, IsRejectedWithoutBeingQuoted) {
  for (const std::string& saved :
       {"secret\nmore"s, "secret\xc3\xa9"s, "secret\0"s, "secret\x7f"s}) {
    const auto client = Client::Make({.token = saved});
    ASSERT_FALSE(client);
    EXPECT_NE(client.error().context.find("at offset 6"), std::string::npos);
    EXPECT_EQ(client.error().context.find("secret"), std::string::npos);
  }
}

TEST(SavedText, ConvertsAllOfUtf16) {
  EXPECT_EQ(DecodeSavedLine("\xff\xfe\xe9\0\xac\x20\x3d\xd8\x11\xdd \0\r\0\n\0"s), "é€🔑 ");
}

TEST(Metadata, FailsTheCallInsteadOfAborting) {
  const auto client = Client::Make({.endpoints = {"127.0.0.1:1"}}).value();
  for (const auto& pair : {std::pair("Name"s, "v"s), {"", "v"}, {"a b", "v"}, {"name", "v\n"}}) {
    EXPECT_EQ(client->Call(v1::PutRequest(), {.metadata = {pair}}).error().kind,
              FailureKind::kInvalid);
  }
  EXPECT_TRUE(CheckMetadata("proof-bin", "\0\n\xff"s));
}

}  // namespace
}  // namespace firn::client::metadata_test
