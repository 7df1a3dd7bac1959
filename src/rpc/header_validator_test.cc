// SPDX-License-Identifier: Apache-2.0
#include "rpc/header_validator.h"

#include <gtest/gtest.h>

#include <string>

namespace firn::rpc::header_validator_test {
namespace {

bool IsValid(std::string_view name, std::string_view value) {
  HeaderValidator validator;
  validator.Add(FindHeaderName(name), name, value);
  return validator.IsValidTrailer();
}

TEST(HeaderValidator, RejectsAControlCharacterAnywhereInAValue) {
  for (std::size_t at = 0; at < 20; ++at) {
    for (int byte = 0; byte < 256; ++byte) {
      std::string value(20, 'x');
      value[at] = static_cast<char>(byte);
      ASSERT_EQ(IsValid("token", value), byte == '\t' || (byte >= ' ' && byte != 0x7f))
          << byte << " at " << at;
    }
  }
}

TEST(HeaderValidator, RejectsMalformedAndConnectionSpecificNames) {
  for (const char* name : {"", "User-Agent", ":other", "te", "connection", "keep-alive",
                           "proxy-connection", "transfer-encoding", "upgrade"}) {
    EXPECT_FALSE(IsValid(name, "x")) << name;
  }
  EXPECT_TRUE(IsValid("user-agent", "x"));
  EXPECT_TRUE(IsValid("upgrades", "x"));
}

}  // namespace
}  // namespace firn::rpc::header_validator_test
