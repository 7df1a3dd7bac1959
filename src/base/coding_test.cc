// SPDX-License-Identifier: Apache-2.0
#include "base/coding.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::coding_test {
namespace {

TEST(Coding, VarintsOfEveryWidthRoundTrip) {
  for (int bit = 0; bit < 64; ++bit) {
    for (std::uint64_t value : {(std::uint64_t{1} << bit) - 1, std::uint64_t{1} << bit}) {
      std::string bytes;
      PutVarint(bytes, value);
      EXPECT_EQ(bytes.size(), VarintBytes(value));
      Decoder decoder(bytes);
      EXPECT_EQ(decoder.Varint(), value);
      EXPECT_TRUE(decoder.ok() && decoder.done());
    }
  }
}

TEST(Coding, DecoderRejectsMalformedInput) {
  for (std::string_view bytes : {std::string_view("\x80"),
                                 std::string_view("\x05"
                                                  "abc"),
                                 std::string_view("\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\x02")}) {
    Decoder decoder(bytes);
    decoder.String();
    EXPECT_FALSE(decoder.ok());
    EXPECT_EQ(decoder.Little<std::uint64_t>(), 0u);
  }
}

}  // namespace

}  // namespace firn::coding_test
