// SPDX-License-Identifier: Apache-2.0
#include "cli/node/reply.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace firn::node::reply_test {
namespace {

std::string Serialized(const Reply& value) {
  std::string out;
  AppendJson(out, value);
  return out;
}

TEST(AppendJson, UsesTheProtocolsSeparators) {
  const std::string out = Serialized({{"a", "["},
                                      {"empty", Reply::array()},
                                      {"list", {{{"n", nullptr}}, {{"t", true}, {"f", false}}}},
                                      {"o", Reply::object()},
                                      {"z", "{"},
                                      {"i", INT64_MIN},
                                      {"u", UINT64_MAX}});
  EXPECT_EQ(out,
            R"({"a": "[", "empty": [], "list": [{"n": null}, {"t": true, "f": false}], "o": {}, )"
            R"("z": "{", "i": -9223372036854775808, "u": 18446744073709551615})");
}

TEST(AppendJson, EscapesSpecialAndNonAsciiCharacters) {
  EXPECT_EQ(Serialized("a~ \x7F"), "\"a~ \x7F\"");
  EXPECT_EQ(Serialized("\"\\/"), R"("\"\\/")");
  EXPECT_EQ(Serialized(std::string{"\0\b\f\n\r\t\x1F", 7}), R"("\u0000\b\f\n\r\t\u001f")");
  EXPECT_EQ(Serialized("ü€"), R"("\u00fc\u20ac")");
  EXPECT_EQ(Serialized("\U0001F600\U0010FFFF\U00010000"),
            R"("\ud83d\ude00\udbff\udfff\ud800\udc00")");
}

TEST(AppendJson, ReportsBytesThatAreNotUtf8) {
  std::string out;
  EXPECT_TRUE(AppendJson(out, {{"a", "\x7F\uFFFD"}}));
  for (const char* bytes : {"a\xFFz", "\xE2\x82", "\xED\xA0\x80"}) {
    EXPECT_FALSE(AppendJson(out, {{"a", {bytes, "text"}}, {"b", "text"}}));
  }
  EXPECT_EQ(Serialized("a\xFFz"), R"("a\\xffz")");
}

TEST(AppendJson, PrintsRealsWithAFractionOrExponent) {
  EXPECT_EQ(Serialized(0.0), "0.0");
  EXPECT_EQ(Serialized(3.0), "3.0");
  EXPECT_EQ(Serialized(0.1), "0.1");
  EXPECT_EQ(Serialized(1e300), "1e+300");
}

}  // namespace

}  // namespace firn::node::reply_test
