// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "json/json_value.h"
#include "json/json_view.h"

namespace firn::json_test {
namespace {

TEST(JsonValue, WritesEachTypeInInsertionOrder) {
  JsonObject object{{"z", -1}, {"a", UINT64_MAX}, {"real", 2.0}, {"none", JsonValue()}};
  object.Add("text", "\"\n\xFF");
  EXPECT_EQ(object.Text(), R"({"z":-1,"a":18446744073709551615,"real":2.0,"none":null,"text":"\"\n)"
                           "\uFFFD\"}");
}

TEST(JsonValue, EscapesWhatATerminalMayObey) {
  EXPECT_EQ(JsonValue("é\x7F\xC2\x9B[2J\xE2\x80\x8F.").Text(), R"("é\u007f\u009b[2J\u200f.")");
}

TEST(JsonValue, IndentsOnlyOutsideStrings) {
  JsonArray array;
  array.Append(JsonObject());
  array.Append(true);
  const JsonObject object{{"a", R"({},:["\)"}, {"b", array}, {"c", JsonArray()}};
  EXPECT_EQ(object.IndentedText(), R"({
  "a": "{},:[\"\\",
  "b": [
    {},
    true
  ],
  "c": []
})");
}

TEST(JsonView, ReadsMissingAndMistypedValuesAsEmpty) {
  const JsonView view = JsonView::Parse(R"({"top":{"list":["x"],"n":1,"t":true,"z":null}})")["top"];
  EXPECT_EQ(view["list"].Items().at(0).second.String(), "x");
  EXPECT_EQ(view["n"].Number(), 1);
  EXPECT_TRUE(view["t"].IsTrue());
  EXPECT_TRUE(view["z"].exists());
  EXPECT_FALSE(view["n"].IsTrue());
  EXPECT_EQ(view["n"].String(), "");
  EXPECT_EQ(view["t"].Number(), std::nullopt);
  EXPECT_FALSE(view["n"]["a"]["b"].exists());
  EXPECT_FALSE(JsonView::Parse("{").exists());
}

}  // namespace
}  // namespace firn::json_test
