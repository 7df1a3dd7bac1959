// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/key.h"

#include <gtest/gtest.h>

#include "archive/encryption/encryption_testing.h"
#include "archive/stores/errors_testing.h"
#include "base/text/ascii.h"
#include "base/text/base64.h"
#include "base/text/hex.h"
#include "firn/encryption.h"

namespace firn::encryption::key_test {

TEST(KeyFile, IsReadAsToolsAndEditorsSaveIt) {
  for (std::uint64_t number = 0; number < 50; ++number) {
    const std::string secret = TestKey(number).secret;
    const std::string hex = text::Hex(secret);
    std::string utf16 = "\xff\xfe";
    for (const char c : hex + "\r\n") {
      utf16 += {c, '\0'};
    }
    for (const std::string& content :
         {secret, hex, utf16, "\xef\xbb\xbf" + text::UpperCase(hex) + " \r\n\r\n",
          '"' + hex + "\"\n", "# production\n" + hex + " # May\n",
          hex.substr(0, 60) + "\n" + hex.substr(60), text::Base64(secret) + "\n",
          text::Base64Url(secret)}) {
      EXPECT_EQ(ParseKeyFile(content).value_or(""), secret) << content;
    }
  }
}

TEST(KeyFile, IsNeitherAPasswordNorPartOfAKeyNorTwoKeys) {
  const std::string hex = text::Hex(TestKey().secret);
  for (std::size_t size = 0; size < hex.size(); ++size) {
    EXPECT_FALSE(ParseKeyFile(hex.substr(0, size))) << size;
  }
  EXPECT_FALSE(ParseKeyFile(hex + "\n" + hex));
  EXPECT_FALSE(ParseKeyFile("correct horse battery staple 12\n"));
}

TEST(KeyFile, ErrorHidesAKeyThatWasGivenAsThePath) {
  const std::string hex = text::Hex(TestKey().secret);
  EXPECT_TRUE(FailsWith(ReadArchiveKey(hex), ErrorCode::kInvalidArgument, "looks like a key"));
  EXPECT_EQ(ReadArchiveKey(hex).error().context.find(hex), std::string::npos);
}

// Test case 14 of the specification of GCM, and test case 2 of RFC 4231.
TEST(Cipher, MatchesThePublishedVectors) {
  std::string sealed(32, '\0');
  Aead::Create(std::string(32, '\0'))
      .value()
      ->Seal(0, std::string(16, '\0'), sealed.data())
      .value();
  EXPECT_EQ(text::Hex(sealed), "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919");
  EXPECT_EQ(text::Hex(HmacSha256("Jefe", "what do ya want for nothing?").value()),
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
}

}  // namespace firn::encryption::key_test
