// SPDX-License-Identifier: Apache-2.0
#include "base/write_id.h"

#include <gtest/gtest.h>

#include "firn/write_outcome.h"

namespace firn {
namespace {

TEST(WriteIdText, SurvivesTheContextOfAnError) {
  for (const WriteId id : {WriteId{0xab, 7, 1}, WriteId{0, UINT64_MAX, UINT64_MAX},
                           WriteId{0xab, 7, 1, 0}, WriteId{0, 7301948226513920, 1, 1023}}) {
    const std::string context = WithWriteId("a:1: timed out", id) + "; more advice";
    EXPECT_EQ(ParseWriteId(WriteIdOf({ErrorCode::kUnknownOutcome, context})).value(), id);
    EXPECT_EQ(WriteIdOf({ErrorCode::kUnavailable, context}), "");
  }
  EXPECT_EQ(FormatWriteId({0xab, 7, 1}), "00000000000000ab-7-1");
  EXPECT_EQ(FormatWriteId({0, 7, 1, 0}), "0000000000000000-7-1-0");
  EXPECT_EQ(FindWriteId(WithWriteIndex(WithWriteId("a-b", {0xab, 7, 1, 0}), 12)),
            "00000000000000ab-7-1-12");
  EXPECT_EQ(WriteIdOf({ErrorCode::kUnknownOutcome, "key '; write ID x'"}), "");
}

// A misread ID would settle another write.
TEST(WriteIdText, IsReadExactlyOrNotAtAll) {
  for (const char* text : {"", "-", "7", "7-", "-7-1", "0-1", "7-0", "7-1x", " 7-1", "07-1",
                           "ab-7-1", "1-00000000000000ab-7-1", "7-18446744073709551616", "7-1-0",
                           "00000000000000ab-7-1-", "00000000000000ab-7-1-4294967296"}) {
    EXPECT_FALSE(ParseWriteId(text)) << text;
  }
}

}  // namespace
}  // namespace firn
