// SPDX-License-Identifier: Apache-2.0
#include "rpc/field_count.h"

#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/struct.pb.h>
#include <gtest/gtest.h>

#include "base/random.h"
#include "limits/limit_testing.h"
#include "rpc/library_log.h"

namespace firn::rpc::field_count_test {
namespace {

using namespace std::string_literals;
using google::protobuf::ListValue;

const ListLimit kThree{.length_max = 3, .refusal = {RpcCode::kInvalidArgument, "long list"}};
const FieldLimits kTwenty{.list = kThree, .budget_bytes = 20 * 4 * kParsedFieldBytes};
constexpr const char* kTooMany =
    "the request has more than 20 fields: split it, or raise --request-memory";
constexpr const char* kMalformed = "the request is not a valid google.protobuf.ListValue";

std::string Describe(const FieldCount& count) {
  return count.status.ok() ? std::to_string(count.fields) : count.status.message;
}
std::string Count(const std::string& bytes) {
  return Describe(CountFields(bytes, *ListValue::descriptor(), kTwenty));
}
std::string CountJson(const std::string& json) { return Describe(CountJsonFields(json, kTwenty)); }

std::string Repeat(const std::string& text, int times) {
  return times == 0 ? "" : text + Repeat(text, times - 1);
}
// A list with `length` elements, of which the first is `inner`.
ListValue ListOf(int length, const ListValue* inner = nullptr) {
  ListValue list;
  for (int i = 0; i < length; ++i) {
    list.add_values();
  }
  if (inner != nullptr) {
    *list.mutable_values(0)->mutable_list_value() = *inner;
  }
  return list;
}

TEST(CountFields, LimitsEachListAtAnyDepth) {
  const ExpectedLimit limit(Limit::kOperations);
  const ListValue three = ListOf(3);
  const ListValue four = ListOf(4);
  EXPECT_EQ(Count(""), "0");
  EXPECT_EQ(Count(ListOf(3, &three).SerializeAsString()), "7");
  EXPECT_EQ(Count(four.SerializeAsString()), "long list");
  EXPECT_EQ(Count(ListOf(1, &four).SerializeAsString()), "long list");
}

TEST(CountFields, CountsUnknownFieldsGroupsAndPackedElements) {
  EXPECT_EQ(Count(Repeat("\x12\0"s, 20)), "20");
  EXPECT_EQ(Count(Repeat("\x12\0"s, 21)), kTooMany);
  EXPECT_EQ(Count("\x13" + Repeat("\x08\x01", 19) + "\x14"), "20");
  EXPECT_EQ(Count("\x13" + Repeat("\x08\x01", 20) + "\x14"), kTooMany);
  const auto& packed = *google::protobuf::SourceCodeInfo::Location::descriptor();
  EXPECT_EQ(Describe(CountFields("\n\x13" + Repeat("\x01", 19), packed, kTwenty)), "20");
  EXPECT_EQ(Describe(CountFields("\n\x14" + Repeat("\x01", 20), packed, kTwenty)), kTooMany);
}

TEST(CountFields, SkipsTheContentsOfStrings) {
  ListValue list;
  list.add_values()->set_string_value(ListOf(100).SerializeAsString());
  EXPECT_EQ(Count(list.SerializeAsString()), "2");
}

TEST(CountFields, RefusesWhatItCannotRead) {
  for (const std::string& bytes : {"\n"s, "\n\x01"s, "\n\x02\x1a\x05xxxxx"s, "\x13"s, "\x14"s,
                                   "\0"s, "\x0f"s, "\n\xff\xff\xff\xff\x0f"s}) {
    EXPECT_EQ(Count(bytes), kMalformed) << testing::PrintToString(bytes);
  }
  const ListLimit any;
  EXPECT_EQ(Describe(CountFields(std::string(100'000, '\x13'), *ListValue::descriptor(),
                                 {.list = any, .budget_bytes = SIZE_MAX})),
            kMalformed);
}

TEST(CountFields, AcceptsWhateverTheParserAcceptsAndCountsEveryElement) {
  CaptureLibraryLog();
  const ListLimit any;
  const std::string alphabet = "\0\x01\x02\x04\x08\n\n\x12\x13\x14\x32\x80\x8a"s;
  Random random(1);
  int parsed = 0;
  for (int i = 0; i < 30'000; ++i) {
    std::string bytes(2 + random.Next() % 7, '\0');
    for (char& byte : bytes) {
      byte = alphabet[random.Next() % alphabet.size()];
    }
    if (ListValue list; list.ParseFromString(bytes)) {
      ++parsed;
      const FieldCount count =
          CountFields(bytes, *ListValue::descriptor(), {.list = any, .budget_bytes = SIZE_MAX});
      ASSERT_TRUE(count.status.ok()) << testing::PrintToString(bytes);
      ASSERT_GE(count.fields, static_cast<std::size_t>(list.values_size()));
      const std::size_t size = list.ByteSizeLong();
      list.DiscardUnknownFields();
      ASSERT_TRUE(!count.are_all_known || list.ByteSizeLong() == size)
          << testing::PrintToString(bytes);
    }
  }
  EXPECT_GT(parsed, 500);
}

TEST(CountFields, NotesUnknownFieldsAndEnumValuesAtAnyDepth) {
  const auto is_known = [](const std::string& value) {
    const FieldCount count = CountFields("\n"s + static_cast<char>(value.size()) + value,
                                         *ListValue::descriptor(), kTwenty);
    EXPECT_TRUE(count.status.ok());
    return count.are_all_known;
  };
  EXPECT_TRUE(is_known("\x08\0"s));
  EXPECT_TRUE(is_known("\x1a\x01x"));
  EXPECT_TRUE(is_known("\x11" + Repeat("x", 8)));
  EXPECT_FALSE(is_known("\x08\x01")) << "an enum value";
  EXPECT_FALSE(is_known("\x38\x01")) << "a field number";
  EXPECT_FALSE(is_known("\x15xxxx")) << "a wire type";
}

TEST(CountJsonFields, LimitsListsAndTheTotal) {
  const ExpectedLimit operations(Limit::kOperations);
  const ExpectedLimit request_fields(Limit::kRequestFields);
  EXPECT_EQ(CountJson(R"({"a":1,"b":2,"c":3,"d":[1,[1,2,3],3]})"), "10");
  EXPECT_EQ(CountJson(R"({"a":[{"b":[1,2,3,4]}]})"), "long list");
  EXPECT_EQ(CountJson(R"({"a":[{},[],{},{}]})"), "long list");
  EXPECT_EQ(CountJson(Repeat("{}", 20)), "20");
  EXPECT_EQ(CountJson(Repeat("{}", 21)), kTooMany);
  EXPECT_EQ(CountJson(Repeat("[", 21)), kTooMany);
}

TEST(CountJsonFields, QuotesHideOnlyTheContentsOfStrings) {
  EXPECT_EQ(CountJson(R"({"a":"\"[1,2,3,4]"})"), "1");
  for (const std::string text : {R"('"')", R"("'")", R"("\\")"}) {
    EXPECT_EQ(CountJson("{a:" + text + ",b:[1,2,3,4]}"), "long list") << text;
  }
  EXPECT_EQ(CountJson(R"(]}{"\)"), "1");
}

}  // namespace
}  // namespace firn::rpc::field_count_test
