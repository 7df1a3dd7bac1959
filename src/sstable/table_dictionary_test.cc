// SPDX-License-Identifier: Apache-2.0
//
// A damaged sector of a dictionary costs no data, and checks still report it.
#include "sstable/table_dictionary.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sstable/block_checker.h"
#include "sstable/damaged_table.h"
#include "sstable/table_testing.h"

namespace firn::table_dictionary_test {
namespace {

using namespace table_testing;
using table_format::Extent;

constexpr std::uint64_t kSectorBytes = 4096;

// The damaged ranges read as zeros with kCorruption, and fail any read with kIo.
class DamagedFile final : public ReadableFile {
 public:
  DamagedFile(std::string bytes, std::vector<Extent> damage, ErrorCode code)
      : bytes_(std::move(bytes)) {
    for (const Extent& range : damage) {
      bytes_.replace(range.offset, range.stored_bytes, range.stored_bytes, '\0');
    }
    if (code == ErrorCode::kIo) {
      unreadable_ = std::move(damage);
    }
  }

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    for (const Extent& range : unreadable_) {
      if (offset < range.end() && range.offset < offset + out.size()) {
        return Error{ErrorCode::kIo, "unreadable sector"};
      }
    }
    return bytes_.copy(out.data(), out.size(), std::min<std::size_t>(offset, bytes_.size()));
  }
  Result<std::uint64_t> Size() const override { return bytes_.size(); }

 private:
  std::string bytes_;
  std::vector<Extent> unreadable_;
};

// A file may start its dictionary at any offset, so these sectors have any alignment.
std::vector<Extent> SectorsWithin(const Extent& section, std::uint64_t step) {
  std::vector<Extent> sectors;
  for (std::uint64_t at = section.offset;
       at + kSectorBytes < section.end() + step && section.stored_bytes >= kSectorBytes;
       at += step) {
    sectors.push_back({std::min(at, section.end() - kSectorBytes), kSectorBytes});
  }
  return sectors;
}

table_format::Footer FooterOf(const std::string& section) {
  return {.table_id = 5, .properties = {}, .dictionary = {0, section.size()}};
}

TEST(TableDictionary, SurvivesEncodingAtAnySize) {
  Random random(1);
  for (const std::size_t bytes : {0U, 1U, 4091U, 4092U, 4093U, 8187U, 8188U, 8189U, 100'000U}) {
    for (const std::size_t alphabet : {2U, 256U}) {
      const std::string content = RandomBytes(random, bytes, alphabet);
      const std::string section = EncodeDictionary({DictionaryKind::kZstd, content}, {5, 0});
      const DictionarySection read =
          ReadDictionary(DamagedFile(section, {}, ErrorCode::kIo), FooterOf(section)).value();
      EXPECT_EQ(read.dictionary.kind, DictionaryKind::kZstd);
      EXPECT_TRUE(read.dictionary.content == content && read.stored == section && !read.damage)
          << bytes;
    }
  }
}

TEST(TableDictionary, SurvivesADamagedSectorAtAnySize) {
  Random random(1);
  for (const std::size_t bytes :
       {2035U, 3000U, 4092U, 4093U, 6000U, 8100U, 8188U, 8189U, 13'000U}) {
    const std::string content = RandomBytes(random, bytes, 256);
    const std::string section = EncodeDictionary({DictionaryKind::kZstd, content}, {5, 0});
    for (const Extent& sector : SectorsWithin({0, section.size()}, 61)) {
      const auto read =
          ReadDictionary(DamagedFile(section, {sector}, ErrorCode::kIo), FooterOf(section));
      ASSERT_TRUE(read) << bytes << " bytes: " << read.error().Describe();
      ASSERT_TRUE(read->dictionary.content == content && read->damage);
    }
  }
}

class DamagedDictionary : public testing::TestWithParam<Compression> {
 protected:
  // Values that are made of many random words need a dictionary of several pieces.
  DamagedDictionary() {
    Random random(2);
    std::vector<std::string> words(600);
    for (std::string& word : words) {
      word = RandomBytes(random, 30, 256);
    }
    entries_ = Records(random, 600, 0);
    for (OwnedEntry& entry : entries_) {
      entry.value.clear();
      while (entry.value.size() < 600) {
        entry.value += words[random.Below(words.size())];
      }
    }
    Making making = Dense(GetParam(), {.block_bytes = 4096});
    making.dense.phrases = GetParam() == Compression::kDense ? ParserOf(ListOf(words)) : nullptr;
    making.dense.zstd_sample_bytes = 320 << 10;
    MemoryFileSystem files;
    WriteTable(files, entries_, making);
    intact_ = ReadFile(files, making.path);
    section_ = DamagedTable::Open(files, making.path).value()->footer().dictionary;
  }

  TableInput With(std::vector<Extent> damage, ErrorCode code) const {
    return {"t.sst", std::make_shared<DamagedFile>(intact_, std::move(damage), code)};
  }
  template <typename T>
  static void ExpectReported(const Result<T>& result, ErrorCode code) {
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, code) << result.error().Describe();
    EXPECT_NE(result.error().context.find("dictionary piece @"), std::string::npos)
        << result.error().Describe();
  }
  void ExpectReadable(const Table& table) const {
    for (std::size_t i = 0; i < entries_.size(); i += 29) {
      ASSERT_TRUE(Reading().Find(table, entries_[i].key).value() == entries_[i]) << i;
    }
  }
  void ExpectSurvivedAndReported(const TableInput& input, ErrorCode code) const {
    for (const bool is_crowded : {false, true}) {
      Result<TableSections> sections = ReadTableSections(input, MakeCache(1 << 20, is_crowded));
      ASSERT_TRUE(sections) << sections.error().Describe();
      const auto table = Table::Make(*std::move(sections));
      ExpectReadable(*table);
      ExpectReported(table->Verify(), code);
    }
    ExpectReported(CheckTableChecksums(input), code);
    const auto damaged = DamagedTable::Open(input.file).value();
    EXPECT_TRUE(Salvage(*damaged) == entries_);
    ExpectReported(damaged->dictionary_check(), code);
  }
  // The first `bytes` of both copies.
  std::vector<Extent> BothCopies(std::uint64_t bytes) const {
    return {{section_.offset, bytes}, {section_.offset + section_.stored_bytes / 2, bytes}};
  }

  Entries entries_;
  std::string intact_;
  Extent section_;
};

TEST_P(DamagedDictionary, IsNotReportedForAnIntactFileWhichIsCopiedWhole) {
  std::string copy;
  CheckTableChecksums(With({}, ErrorCode::kIo), {}, [&copy](std::string_view bytes) {
    copy += bytes;
    return Result<void>();
  }).value();
  EXPECT_TRUE(copy == intact_);
}

TEST_P(DamagedDictionary, AZeroedOrUnreadableSectorCostsNothingButIsReported) {
  ASSERT_GT(section_.stored_bytes, 4 * kSectorBytes);
  for (const Extent& sector : SectorsWithin(section_, 3001)) {
    SCOPED_TRACE(sector.offset - section_.offset);
    for (const ErrorCode code : {ErrorCode::kCorruption, ErrorCode::kIo}) {
      ExpectSurvivedAndReported(With({sector}, code), code);
    }
  }
}

TEST_P(DamagedDictionary, EachPieceIsTakenFromTheCopyThatHasIt) {
  const std::vector<Extent> damage = {{section_.offset, 100}, {section_.end() - 8, 8}};
  ExpectSurvivedAndReported(With(damage, ErrorCode::kCorruption), ErrorCode::kCorruption);
}

TEST_P(DamagedDictionary, DamageToBothCopiesOfAPieceIsCorruption) {
  const TableInput input = With(BothCopies(100), ErrorCode::kCorruption);
  ExpectReported(ReadTableSections(input, MakeCache(0, false)), ErrorCode::kCorruption);
  ExpectReported(CheckTableChecksums(input), ErrorCode::kCorruption);
  const auto damaged = DamagedTable::Open(input.file).value();
  ExpectReported(damaged->dictionary_check(), ErrorCode::kCorruption);
  for (const OwnedEntry& entry : Salvage(*damaged)) {
    EXPECT_TRUE(Expected(entries_, entry.key, 1) == entry);
  }
  EXPECT_FALSE(damaged->gaps().empty());
}

TEST_P(DamagedDictionary, TwoUnreadableCopiesAreAReadError) {
  ExpectReported(ReadTableSections(With(BothCopies(100), ErrorCode::kIo), MakeCache(0, false)),
                 ErrorCode::kIo);
}

TEST_P(DamagedDictionary, IsReadFromAnotherCopyOfTheTable) {
  TableInput input = With(BothCopies(100), ErrorCode::kCorruption);
  input.refetch = [this](const Error&, const CheckedRead& read) {
    return read(*With({}, ErrorCode::kIo).file);
  };
  ExpectReadable(*Table::Make(ReadTableSections(input, MakeCache(1 << 20, false)).value()));
}

INSTANTIATE_TEST_SUITE_P(Kinds, DamagedDictionary,
                         testing::Values(Compression::kDense, Compression::kZstd),
                         [](const auto& kind) {
                           return kind.param == Compression::kDense ? "Phrases" : "Zstd";
                         });

}  // namespace
}  // namespace firn::table_dictionary_test
