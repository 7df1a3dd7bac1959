// SPDX-License-Identifier: Apache-2.0
#include "cli/common/json_output.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstdint>
#include <vector>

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

TEST(JsonOutput, AReplacedFieldKeepsItsPosition) {
  JsonObject json{{"b", 1}, {"a", JsonArray()}};
  json.Set("c", JsonObject());
  json.Set("b", JsonArray::Of(std::vector{-1, 2}));
  EXPECT_EQ(json.Text(), R"({"b":[-1,2],"a":[],"c":{}})");
}

TEST(JsonOutput, ParsesOnlyTheStringsOfAnObject) {
  EXPECT_EQ(ParseJsonStrings(R"({"a":"x","b":1,"c":{"d":"y"}})"), (JsonStrings{{"a", "x"}}));
  EXPECT_EQ(ParseJsonStrings(R"(["a"])"), JsonStrings());
  EXPECT_FALSE(ParseJsonStrings("{"));
}

}  // namespace
}  // namespace firn::cli::json_output_test
