// SPDX-License-Identifier: Apache-2.0
#include "base/write_id.h"

#include <gtest/gtest.h>

#include "firn/write_outcome.h"

namespace firn {
namespace {

TEST(WriteIdText, SurvivesTheContextOfAnError) {
  for (const WriteId id : {WriteId{0xab, 7, 1}, WriteId{0, UINT64_MAX, UINT64_MAX}}) {
    const std::string context = WithWriteId("a:1: timed out", id) + "; more advice";
    EXPECT_EQ(ParseWriteId(WriteIdOf({ErrorCode::kUnknownOutcome, context})).value(), id);
    EXPECT_EQ(WriteIdOf({ErrorCode::kUnavailable, context}), "");
  }
  EXPECT_EQ(FormatWriteId({0xab, 7, 1}), "00000000000000ab-7-1");
  EXPECT_EQ(WriteIdOf({ErrorCode::kUnknownOutcome, "key '; write ID x'"}), "");
}

// A misread ID would settle another write.
TEST(WriteIdText, IsReadExactlyOrNotAtAll) {
  for (const char* text : {"", "-", "7", "7-", "-7-1", "0-1", "7-0", "7-1x", " 7-1", "07-1",
                           "ab-7-1", "1-00000000000000ab-7-1", "7-18446744073709551616"}) {
    EXPECT_FALSE(ParseWriteId(text)) << text;
  }
}

}  // namespace
}  // namespace firn
