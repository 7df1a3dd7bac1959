// SPDX-License-Identifier: Apache-2.0
#include "archive/encryption/encrypted_stream.h"

#include <gtest/gtest.h>

#include "archive/encryption/encryption_testing.h"
#include "archive/stores/errors_testing.h"
#include "base/check.h"

namespace firn::encryption::stream_test {

using enum ErrorCode;

template <typename Filter>
Result<std::string> Pass(Filter filter, std::string_view input, std::size_t step = 5000) {
  std::string output;
  for (std::size_t at = 0; at < input.size(); at += step) {
    FIRN_TRY_ASSIGN(const std::string part, filter.Update(input.substr(at, step)));
    output += part;
  }
  FIRN_TRY_ASSIGN(const std::string rest, filter.Finish());
  return output + rest;
}

std::string Encrypt(std::string_view text, std::string_view object = "") {
  return Pass(StreamEncryptor::Create(TestKey(), object, SeededSource(1)).value(), text).value();
}

Result<std::string> Decrypt(std::string_view sealed, const std::string& object = "",
                            std::uint64_t key = 1) {
  return Pass(StreamDecryptor(TestKey(key), object), sealed);
}

TEST(EncryptedStream, ReturnsTheTextHoweverItIsSplit) {
  for (const std::size_t size : {0UL, 1UL, kChunkTextBytes, 3 * kChunkTextBytes - 1}) {
    const std::string text = RandomContent(size, size);
    const std::string sealed = Encrypt(text);
    EXPECT_EQ(sealed.size(), kStreamHeadBytes + SealedBytes(size));
    for (const std::size_t step : {7UL, kStreamHeadBytes, kSealedChunkBytes, sealed.size()}) {
      EXPECT_TRUE(Pass(StreamDecryptor(TestKey(), ""), sealed, step).value() == text)
          << size << " " << step;
    }
  }
}

TEST(EncryptedStream, DetectsEveryChangedByteAndEveryTruncation) {
  const std::string sealed = Encrypt(std::string(kChunkTextBytes + 5, 'x'));
  for (std::size_t at = 0; at < sealed.size(); at = at == 150 ? kSealedChunkBytes : at + 1) {
    std::string changed = sealed;
    changed[at] ^= 1;
    EXPECT_FALSE(Decrypt(changed)) << at;
    EXPECT_EQ(FailureOf(Decrypt(sealed.substr(0, at))), kCorruption) << at;
  }
  EXPECT_EQ(FailureOf(Decrypt(sealed + "x")), kCorruption);
  EXPECT_TRUE(FailsWith(Decrypt("FIRNBACK"), kInvalidArgument, "is not encrypted"));
}

TEST(EncryptedStream, IsBoundToItsNameOnlyInAStore) {
  EXPECT_TRUE(
      FailsWith(Decrypt(Encrypt("text", "monday"), "friday"), kInvalidArgument, "another name"));
  EXPECT_EQ(Decrypt(Encrypt("text", "monday")).value(), "text");
  EXPECT_EQ(Decrypt(Encrypt("text"), "friday").value(), "text");
}

TEST(EncryptedStream, RotatesByItsHeadAlone) {
  std::string sealed = Encrypt("text", "monday");
  for (int repeat = 0; repeat < 2; ++repeat) {
    const std::string head = sealed.substr(0, kStreamHeadBytes);
    EXPECT_FALSE(RotateStreamHead(head, TestKey(3), TestKey(4)));
    sealed.replace(0, head.size(), RotateStreamHead(head, TestKey(1), TestKey(2)).value());
    EXPECT_EQ(Decrypt(sealed, "monday", 2).value(), "text");
    EXPECT_TRUE(FailsWith(Decrypt(sealed, "monday", 1), kInvalidArgument, "wrong key"));
  }
}

}  // namespace firn::encryption::stream_test
