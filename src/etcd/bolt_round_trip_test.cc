// SPDX-License-Identifier: Apache-2.0
//
// tests/etcd checks that bbolt itself can read these files.
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/coding.h"
#include "base/random.h"
#include "etcd/bolt.h"
#include "etcd/bolt_reader.h"
#include "etcd/bolt_writer.h"

namespace firn::etcd::bolt_round_trip_test {
namespace {

class TextFile final : public ReadableFile {
 public:
  explicit TextFile(std::string text) : text_(std::move(text)) {}
  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    const std::string_view part =
        offset >= text_.size() ? "" : std::string_view(text_).substr(offset, out.size());
    std::ranges::copy(part, out.begin());
    bytes_read += part.size();
    return part.size();
  }
  Result<std::uint64_t> Size() const override { return text_.size(); }

  mutable std::size_t bytes_read = 0;

 private:
  const std::string text_;
};

using Pairs = std::map<std::string, std::string>;
using Buckets = std::map<std::string, Pairs>;

std::string Write(const Buckets& buckets) {
  std::string body;
  BoltWriter writer([&body](std::string_view bytes) -> Result<void> {
    body += bytes;
    return {};
  });
  for (const auto& [name, pairs] : buckets) {
    writer.BeginBucket(name).value();
    for (const auto& [key, value] : pairs) {
      writer.Add(key, value).value();
    }
  }
  const std::string header = writer.Finish().value();
  BoltWriter layout(nullptr);
  for (const auto& [name, pairs] : buckets) {
    layout.BeginBucket(name).value();
    for (const auto& [key, value] : pairs) {
      layout.AddSized(key, value.size()).value();
    }
  }
  EXPECT_TRUE(layout.Finish().value() == header);
  EXPECT_EQ(layout.file_bytes(), header.size() + body.size());
  EXPECT_TRUE(header.starts_with(BoltWriter::Preamble()));
  return header + body;
}

Result<Pairs> ReadBucket(const std::string& file, const std::string& name) {
  Result<BoltReader> reader = BoltReader::Open(std::make_shared<TextFile>(file));
  if (!reader) {
    return reader.error();
  }
  Pairs pairs;
  const Result<void> visited =
      reader->VisitBucket(name, [&pairs](std::string_view key, std::string_view value) {
        pairs.emplace(key, value);
        return Result<void>();
      });
  return visited ? Result<Pairs>(pairs) : visited.error();
}

Buckets SomeBuckets() {
  Random random(3);
  Buckets buckets{{"empty", {}}, {"one", {{"key", "value"}}}, {"many", {}}};
  for (int i = 0; i < 20'000; ++i) {
    const std::size_t bytes = random.OneIn(100) ? 20'000 : random.Below(200);
    buckets["many"]["key" + std::to_string(i)] = std::string(bytes, 'v');
  }
  return buckets;
}

TEST(BoltFile, RoundTripsBuckets) {
  const Buckets buckets = SomeBuckets();
  const std::string file = Write(buckets);
  for (const auto& [name, pairs] : buckets) {
    EXPECT_EQ(ReadBucket(file, name).value(), pairs) << name;
  }
  EXPECT_EQ(ReadBucket(file, "none").value(), Pairs());
}

TEST(BoltFile, FindsTheLastKeyByReadingAFewPages) {
  const Buckets buckets = SomeBuckets();
  const auto file = std::make_shared<TextFile>(Write(buckets));
  const BoltReader reader = BoltReader::Open(file).value();
  for (const auto& [name, pairs] : buckets) {
    file->bytes_read = 0;
    Pairs visited;
    const auto note = [&visited](std::string_view key, std::string_view value) {
      visited.emplace(key, value);
      return Result<void>();
    };
    reader.VisitLast(name, note).value();
    EXPECT_EQ(visited, pairs.empty() ? Pairs() : Pairs{*pairs.rbegin()});
    EXPECT_LT(file->bytes_read, file->Size().value() / 100);
  }
}

TEST(BoltFile, HandlesCorruptionWithoutCrashing) {
  Random random(5);
  const std::string file = Write({{"some", {{"a", "1"}, {"b", std::string(9'000, 'x')}}}});
  EXPECT_FALSE(ReadBucket("", "some"));
  EXPECT_FALSE(ReadBucket(std::string(20'000, 'x'), "some"));
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged = file;
    for (int bytes = 0; bytes < 4; ++bytes) {
      // Corrupt page and element headers, which are the most likely to cause a crash.
      const std::size_t at = random.Below(file.size() / 4096) * 4096 + random.Below(64);
      damaged[at] = static_cast<char>(random.Next());
    }
    static_cast<void>(ReadBucket(damaged.substr(0, random.Below(damaged.size() + 1)), "some"));
    static_cast<void>(ReadBucket(damaged, "some"));
  }
}

template <typename Integer>
void Overwrite(std::string& file, std::size_t offset, Integer value) {
  std::string bytes;
  PutLittle(bytes, value);
  file.replace(offset, bytes.size(), bytes);
}

TEST(BoltFile, RejectsPageCountLargerThanFile) {
  std::string file = Write({{"some", {{"a", "1"}}}});
  const std::size_t meta = bolt::kPageBytes + bolt::kPageHeadBytes;
  Overwrite(file, meta + 40, std::uint64_t{1} << 40);
  Overwrite(file, meta + 56, bolt::MetaSum(file.substr(meta, 56)));
  Overwrite(file, 3 * bolt::kPageBytes + 12, ~std::uint32_t{0});  // 16 TiB of overflow pages.
  const Result<Pairs> read = ReadBucket(file, "some");
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::kCorruption);
}

TEST(BoltFile, RejectsPageReferencedTwice) {
  const std::string value(1'500, 'v');
  std::string file = Write({{"some", {{"a", value}, {"b", value}, {"c", value}}}});
  // Page 5 is the parent of leaves 3 and 4. Point its second element at the first leaf.
  Overwrite(file, 5 * bolt::kPageBytes + bolt::kPageHeadBytes + bolt::kElementBytes + 8,
            std::uint64_t{3});
  const Result<Pairs> read = ReadBucket(file, "some");
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::kCorruption);
}

TEST(BoltFile, NoFlippedBitInAHeaderOrElementLosesAKey) {
  const std::string value(1'500, 'v');
  const std::string file =
      Write({{"some", {{"a", value}, {"b", value}, {"c", value}, {"d", value}}}});
  for (std::size_t page = 3; page <= 5; ++page) {
    for (std::size_t bit = 0; bit < 8 * (bolt::kPageHeadBytes + 2 * bolt::kElementBytes); ++bit) {
      std::string damaged = file;
      char& byte = damaged[page * bolt::kPageBytes + bit / 8];
      byte = static_cast<char>(byte ^ (1 << bit % 8));
      const Result<Pairs> read = ReadBucket(damaged, "some");
      // Nothing repeats the sizes of a leaf's last key and value.
      const bool is_last_size = page < 5 && bit / 8 >= 40;
      EXPECT_TRUE(!read || (is_last_size && read->size() == 4)) << page << " " << bit;
    }
  }
}

TEST(BoltFile, RejectsKeysThatAreOutOfPlace) {
  const std::string value(1'500, 'v');
  const std::string file = Write({{"some", {{"k1", value}, {"k3", value}, {"k5", value}}}});
  for (const auto& [from, to] : {std::pair{"k3", "k1"}, {"k3", "k6"}, {"k5", "k6"}}) {
    EXPECT_FALSE(ReadBucket(std::string(file).replace(file.find(from), 2, to), "some")) << to;
  }
}

TEST(BoltFile, FindsTheSecondMetaOfAnyPageSize) {
  const Pairs pairs{{"a", "1"}};
  const std::string small = Write({{"some", pairs}});
  for (const std::uint32_t page_bytes : {4'096U, 16'384U, 65'536U}) {
    std::string file(page_bytes, '\0');
    for (std::size_t at = bolt::kPageBytes; at < small.size(); at += bolt::kPageBytes) {
      file.append(small, at, bolt::kPageBytes).append(page_bytes - bolt::kPageBytes, '\0');
    }
    const std::size_t meta = page_bytes + bolt::kPageHeadBytes;
    Overwrite(file, meta + 8, page_bytes);
    Overwrite(file, meta + 56, bolt::MetaSum(file.substr(meta, 56)));
    EXPECT_EQ(ReadBucket(file, "some").value(), pairs);
  }
}

}  // namespace
}  // namespace firn::etcd::bolt_round_trip_test
