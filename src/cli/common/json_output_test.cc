// SPDX-License-Identifier: Apache-2.0
#include "cli/common/json_output.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstdint>

namespace firn::cli::json_output_test {
namespace {

TEST(JsonOutput, WritesEachTypeAsItself) {
  const JsonObject json{{"yes", true},
                        {"most", UINT64_MAX},
                        {"whole", 2.0},
                        {"none", std::nan("")},
                        {"a\"", "\n\xff"}};
  EXPECT_EQ(json.Text(), R"({"yes":true,"most":18446744073709551615,"whole":2.0,"none":null,)"
                         "\"a\\\"\":\"\\n\xef\xbf\xbd\"}");
}

TEST(JsonOutput, TakesBytesOnlyFromTheStringsOfAnObject) {
  const JsonView json = JsonView::Parse(R"({"a":"","b":1,"c_base64":"/w=="})");
  EXPECT_EQ(TakeBytes(json, "a", Notation::kLiteral).value(), "");
  EXPECT_FALSE(TakeBytes(json, "b", Notation::kLiteral));
  EXPECT_EQ(TakeBytes(json, "c", Notation::kLiteral).value(), "\xff");
  EXPECT_FALSE(TakeBytes(JsonView::Parse(R"(["a"])"), "a", Notation::kLiteral));
}

}  // namespace
}  // namespace firn::cli::json_output_test
