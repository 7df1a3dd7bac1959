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

TEST(SavedText, IsInTheEncodingOfItsMark) {
  const auto decode = [](const std::string& bytes) { return DecodeSavedText(bytes, "f"); };
  EXPECT_EQ(decode("\xff\xfe\xe9\0\xac\x20\x3d\xd8\x11\xdd \0\r\0\n\0"s).value(), "é€🔑 \r\n");
  EXPECT_EQ(decode("\0\0\xfe\xff\0\0\0\xe9"s).value(), "é");
  EXPECT_EQ(decode("\xff\xfe"s).value(), "");
  EXPECT_EQ(decode("x\0y\0"s).value(), "x\0y\0"s);
  for (const std::string& damaged : {"\xff\xfex\0y"s, "\xff\xfe\x11\xddx\0"s}) {
    EXPECT_TRUE(decode(damaged).error().context.starts_with("f has the byte order mark of UTF-16"));
  }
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
