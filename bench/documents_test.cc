// SPDX-License-Identifier: Apache-2.0
#include "documents.h"

#include <gtest/gtest.h>
#include <lz4.h>
#include <zstd.h>
#include <nlohmann/json.hpp>

#include <set>
#include <stdexcept>

#include "keys.h"
#include "stats.h"

namespace firn::bench::documents_test {
namespace {

double Lz4Share(const std::string& text) {
  std::string out(2 * text.size(), '\0');
  return Divide(LZ4_compress_default(text.data(), out.data(), static_cast<int>(text.size()),
                                     static_cast<int>(out.size())),
                text.size());
}

double ZstdShare(const std::string& text) {
  std::string out(2 * text.size(), '\0');
  return Divide(ZSTD_compress(out.data(), out.size(), text.data(), text.size(), 1), text.size());
}

TEST(Documents, AreValidJsonOfTheExactSize) {
  for (const std::size_t bytes : {100U, 101U, 333U, 1'000U, 6'000U, 30'000U}) {
    const std::size_t count = 30'000 / bytes;
    const std::string all = MakeDocuments(count, bytes, bytes);
    ASSERT_EQ(all.size(), count * bytes);
    for (std::size_t i = 0; i < count; ++i) {
      ASSERT_TRUE(nlohmann::json::accept(all.substr(i * bytes, bytes)))
          << all.substr(i * bytes, bytes);
    }
  }
  EXPECT_THROW(MakeDocuments(1, 99, 1), std::runtime_error);
}

TEST(Documents, DependOnlyOnTheSeed) {
  EXPECT_EQ(MakeDocuments(3, 1'000, 7), MakeDocuments(3, 1'000, 7));
  EXPECT_NE(MakeDocuments(3, 1'000, 7), MakeDocuments(3, 1'000, 8));
}

TEST(Documents, VaryInFieldsAndTypesAndAreWrittenOnceEach) {
  constexpr std::size_t kCount = 50;
  const EntryMaker maker({.value_bytes = 1'000}, MakeDocuments(kCount, 1'000, 1));
  std::set<std::string> ids;
  std::set<std::string> names;
  std::set<std::string> types;
  for (std::size_t i = 0; i < kCount; ++i) {
    const auto document = nlohmann::json::parse(maker.Value(12'345 + i));
    ids.insert(document.at("id").get<std::string>());
    for (const auto& record : document.at("items")) {
      for (const auto& field : record.items()) {
        names.insert(field.key());
        types.insert(field.value().type_name());
      }
    }
  }
  EXPECT_EQ(ids.size(), kCount);
  EXPECT_GT(names.size(), 50U);
  EXPECT_EQ(types, (std::set<std::string>{"array", "boolean", "number", "string"}));
}

// Repeated content would reward whichever engine compresses the most bytes at once.
TEST(Documents, CompressLikeTextAndGainLittleFromAHugeWindow) {
  const std::string all = MakeDocuments(10, 100'000, 1);
  const std::string one = all.substr(0, 100'000);
  EXPECT_NEAR(Lz4Share(one), 0.45, 0.1);
  EXPECT_NEAR(ZstdShare(one), 0.3, 0.1);
  EXPECT_GT(ZstdShare(all), 0.85 * ZstdShare(one));
}

}  // namespace
}  // namespace firn::bench::documents_test
