// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/value_writer.h"

#include <gtest/gtest.h>

namespace firn::transfer::value_writer_test {
namespace {

class ValueWriterTest : public testing::Test {
 public:
  std::string file;
  ValueWriter writer{{}, [this](std::string_view bytes) -> Result<void> {
                       file += bytes;
                       return {};
                     }};
};

TEST_F(ValueWriterTest, WritesEachValueAsALine) {
  for (const char* value :
       {R"({"n": 9.90, "s": "\\n"})", "", " \xff\t", "{\r\n  \"a\": \" b\"\n}\n"}) {
    writer.Add({.key = "k", .value = value}).value();
  }
  writer.Finish().value();
  EXPECT_EQ(file, R"({"n": 9.90, "s": "\\n"})"
                  "\n\n \xff\t\n{\"a\": \" b\"}\n");
  EXPECT_NE(writer.Note().find("1 JSON object;"), std::string::npos);
}

TEST_F(ValueWriterTest, RefusesWhatALineCannotHold) {
  for (const Record& record : {Record{.value = "a\nb"}, Record{.value = "a\r"},
                               Record{.value = "{\"a\":\"\n\"}"}, Record{.expires_at_ms = 1}}) {
    EXPECT_FALSE(writer.Add(record).has_value()) << record.value;
  }
  EXPECT_FALSE(writer.AddKeyspace("s", {}).has_value());
}

TEST_F(ValueWriterTest, UnfinishedOutputEndsWithinAnObject) {
  writer.Add({.value = "{\"a\":\"" + std::string(300'000, 'x') + "\"}"}).value();
  EXPECT_TRUE(file.ends_with("x\""));
}

}  // namespace
}  // namespace firn::transfer::value_writer_test
