// SPDX-License-Identifier: Apache-2.0
//
// However a table file is corrupted, a reader gets the right answer or an error that names the
// file. This includes corruption that a plain checksum would miss, such as a misplaced block.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "format/entry.h"
#include "sstable/damaged_table.h"
#include "sstable/table.h"
#include "sstable/table_cursor.h"
#include "sstable/table_dictionary.h"
#include "sstable/table_format.h"
#include "sstable/table_scan.h"
#include "sstable/table_testing.h"

namespace firn::table_damage_test {
namespace {

using namespace table_testing;

const std::string kPath = "/L1_042.sst";

// Checks that no read silently returns wrong data. Returns whether any read detected corruption.
bool ExpectRightOrCorruption(FileSystem& files, const Entries& entries, bool is_crowded = false) {
  bool noticed = false;
  auto expect_named = [&noticed](const Error& error) {
    noticed = true;
    EXPECT_EQ(error.code, ErrorCode::kCorruption) << error.Describe();
    EXPECT_NE(error.context.find("L1_042.sst"), std::string::npos) << error.Describe();
  };
  const auto table = Table::Open(files, kPath, MakeCache(1 << 20, is_crowded));
  if (!table) {
    expect_named(table.error());
    return noticed;
  }
  for (const OwnedEntry& entry : entries) {
    const auto found = Reading().Find(**table, entry.key, entry.sequence);
    if (found) {
      EXPECT_EQ(*found, entry);
    } else {
      expect_named(found.error());
    }
  }
  std::size_t i = 0;
  Table::Cursor cursor(*table, kSequenceMax);
  const Entries visible = Visible(entries, kSequenceMax.value);
  for (cursor.SeekToFirst(); cursor.valid(); cursor.Next(), ++i) {
    EXPECT_LT(i, visible.size());
    EXPECT_EQ(cursor.key(), visible[i].key);
    EXPECT_EQ(cursor.state().value, visible[i].value);
  }
  if (cursor.status()) {
    EXPECT_EQ(i, visible.size());
  } else {
    expect_named(cursor.status().error());
  }
  if (const auto verified = (*table)->Verify(); !verified) {
    expect_named(verified.error());
  }
  return noticed;
}

struct Variant {
  std::string name;
  Compression compression;
  bool is_dense = false;
  bool is_crowded = false;
  bool is_packed = false;

  void Write(FileSystem& files, const Entries& entries, Making making) const {
    making.compression = compression;
    making.dense.may_pack = is_packed;
    const DenseProperties dense =
        WriteTable(files, entries, is_dense ? Dense(compression, making) : making).dense;
    EXPECT_EQ(dense.has_dictionary, is_dense && !is_packed);
    EXPECT_EQ(dense.has_packed_pages, is_packed);
  }
};

void PrintTo(const Variant& variant, std::ostream* out) { *out << variant.name; }

const Variant kPlain = {"None", Compression::kNone};
const Variant kExpandedPages = {"ExpandedPages", Compression::kDense, true};
const Variant kStoredPages = {"StoredPages", Compression::kDense, true, true};
const Variant kZstdDictionary = {"ZstdDictionary", Compression::kZstd, true};
const Variant kExpandedPackedPages = {"ExpandedPackedPages", Compression::kDense, true, false,
                                      true};
const Variant kStoredPackedPages = {"StoredPackedPages", Compression::kDense, true, true, true};

// Writes a table of a few kilobytes, and returns its entries.
Entries WriteSmallTable(FileSystem& files, const Variant& variant) {
  Random random(9);
  const Shape shape = {.count = 24,
                       .value_bytes_max = variant.is_dense ? 500U : 60U,
                       .versions_max = 3,
                       .has_records = variant.is_dense};
  const Entries entries =
      variant.is_packed ? IndexEntries(random, 60) : RandomEntries(random, shape);
  variant.Write(files, entries, {.path = kPath, .block_bytes = variant.is_dense ? 600U : 256U});
  return entries;
}

class Damage : public testing::TestWithParam<Variant> {
 protected:
  void SetUp() override {
    entries_ = WriteSmallTable(files_, GetParam());
    intact_ = ReadFile(files_, kPath);
  }
  bool Plant(const std::string& content) {
    files_.SetContent(kPath, content);
    return ExpectRightOrCorruption(files_, entries_, GetParam().is_crowded);
  }

  MemoryFileSystem files_;
  Entries entries_;
  std::string intact_;
};

TEST_P(Damage, IsNotReportedForAnIntactFile) { EXPECT_FALSE(Plant(intact_)); }

TEST_P(Damage, IsDetectedInAnyByte) {
  for (std::size_t i = 0; i < intact_.size(); ++i) {
    for (const int mask : {1, 0x80, 0xFF}) {
      std::string damaged = intact_;
      damaged[i] = static_cast<char>(damaged[i] ^ mask);
      EXPECT_TRUE(Plant(damaged)) << "byte " << i;
    }
  }
}

TEST_P(Damage, TruncationIsDetectedAtAnyLength) {
  for (std::size_t length = 0; length < intact_.size(); ++length) {
    EXPECT_TRUE(Plant(intact_.substr(0, length))) << "length " << length;
  }
}

TEST_P(Damage, ExtraBytesAreDetectedAtEitherEnd) {
  EXPECT_TRUE(Plant(intact_ + std::string(1, '\0')));
  EXPECT_TRUE(Plant(std::string(1, '\0') + intact_));
  EXPECT_TRUE(Plant(intact_ + intact_));
}

INSTANTIATE_TEST_SUITE_P(Codecs, Damage,
                         testing::Values(kPlain, Variant{"Lz4", Compression::kLz4},
                                         Variant{"Zstd", Compression::kZstd}, kExpandedPages,
                                         kStoredPages, kZstdDictionary, kStoredPackedPages),
                         testing::PrintToStringParamName());

// Returns entries that produce equal-size blocks, which can be swapped.
Entries UniformEntries(char fill) {
  Entries entries;
  for (int i = 0; i < 64; ++i) {
    entries.push_back({"key" + std::to_string(100 + i), 5, Kind::kPut, std::string(50, fill)});
  }
  return entries;
}

struct Uniform {
  explicit Uniform(std::uint64_t table_id, char fill) : entries(UniformEntries(fill)) {
    properties =
        WriteTable(files, entries, {.path = kPath, .table_id = table_id, .block_bytes = 512});
    content = ReadFile(files, kPath);
    // Find the block size by searching for the first valid trailer.
    block_bytes = 0;
    for (std::size_t length = table_format::kTrailerBytes; length < content.size(); ++length) {
      if (table_format::CheckTrailer(std::string_view(content).substr(0, length), table_id, 0)) {
        block_bytes = length;
        break;
      }
    }
  }
  MemoryFileSystem files;
  Entries entries;
  TableProperties properties;
  std::string content;
  std::size_t block_bytes;
};

TEST(MisplacedBlock, IsRejectedWhenTwoBlocksAreSwapped) {
  Uniform table(1, 'v');
  ASSERT_GT(table.block_bytes, 100u);
  ASSERT_GT(table.properties.block_count, 3u);
  std::string swapped = table.content;
  for (std::size_t i = 0; i < table.block_bytes; ++i) {
    std::swap(swapped[i], swapped[table.block_bytes + i]);
  }
  ASSERT_NE(swapped, table.content);
  table.files.SetContent(kPath, swapped);
  EXPECT_TRUE(ExpectRightOrCorruption(table.files, table.entries));
}

TEST(MisplacedBlock, IsRejectedWhenCopiedFromAnotherTable) {
  Uniform mine(1, 'v');
  const Uniform other(2, 'w');
  ASSERT_EQ(mine.block_bytes, other.block_bytes);
  std::string mixed = mine.content;
  mixed.replace(0, mine.block_bytes, other.content.substr(0, other.block_bytes));
  mine.files.SetContent(kPath, mixed);
  auto table = Table::Open(mine.files, kPath, std::make_shared<BlockCache>(0)).value();
  const auto found = Reading().Find(*table, mine.entries[0].key);
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, ErrorCode::kCorruption);
  EXPECT_TRUE(found.error().context.starts_with("table L1_042.sst @0: checksum "))
      << found.error().context;
}

// Opens a table whose footer is modified but has a valid checksum.
Error OpenWithFooter(std::uint32_t version, std::uint32_t features) {
  Uniform table(1, 'v');
  const std::uint64_t offset = table.content.size() - table_format::kFooterBytes;
  auto footer =
      table_format::ParseFooter(std::string_view(table.content).substr(offset), offset).value();
  footer.version = version;
  footer.features = features;
  std::string content = table.content.substr(0, offset);
  table_format::PutFooter(content, footer, offset);
  table.files.SetContent(kPath, content);
  auto opened = Table::Open(table.files, kPath, std::make_shared<BlockCache>(0));
  EXPECT_FALSE(opened);
  return opened.error();
}

TEST(TableFormat, RejectsAnUnknownVersionByName) {
  const Error error = OpenWithFooter(2, 0);
  EXPECT_EQ(error.code, ErrorCode::kUnsupported);
  EXPECT_NE(error.context.find("L1_042.sst"), std::string::npos);
  EXPECT_NE(error.context.find("table format version 2, this version reads 1"), std::string::npos);
}

TEST(TableFormat, RejectsUnknownFeaturesByName) {
  EXPECT_NE(OpenWithFooter(1, 1).context.find("feature bit 0 (range tombstones)"),
            std::string::npos);
  EXPECT_NE(OpenWithFooter(1, 1u << 30).context.find("feature bit 30,"), std::string::npos);
  EXPECT_EQ(OpenWithFooter(1, 32).code, ErrorCode::kUnsupported);
}

TEST(TableFormat, RejectsTheDictionaryFeatureWithoutADictionary) {
  EXPECT_EQ(OpenWithFooter(1, table_format::kDictionary).code, ErrorCode::kCorruption);
}

TEST(TableFormat, RejectsFilesThatAreNotTables) {
  MemoryFileSystem files;
  for (const std::string content :
       {"", "short", "a text that is longer than a footer would be, much longer"}) {
    files.SetContent(kPath, content);
    const auto opened = Table::Open(files, kPath, std::make_shared<BlockCache>(0));
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, ErrorCode::kCorruption);
  }
  EXPECT_EQ(Table::Open(files, "/none.sst", std::make_shared<BlockCache>(0)).error().code,
            ErrorCode::kNotFound);
}

// Parses properties that no writer would produce.
TEST(TableFormat, RejectsMalformedProperties) {
  Random random(4);
  table_format::Description description;
  description.properties.entry_count = 3;
  description.properties.smallest_key = "a";
  description.properties.dense = {.saved_bytes = 500, .phrases_id = 3, .has_dictionary = true};
  description.filter = {.offset = 10, .stored_bytes = 73};
  description.index = {.offset = 83, .stored_bytes = 60};
  std::string bytes;
  table_format::PutDescription(bytes, description);
  EXPECT_TRUE(table_format::ParseDescription(bytes));
  for (std::size_t length = 1; length < bytes.size(); ++length) {
    // A prefix that ends between two fields parses; later checks catch the missing fields.
    static_cast<void>(table_format::ParseDescription(bytes.substr(0, length)));
  }
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged = bytes;
    damaged[random.Below(damaged.size())] = static_cast<char>(random.Next());
    static_cast<void>(table_format::ParseDescription(damaged));
  }
  std::string unknown_section = bytes;
  PutVarint(unknown_section, 12);
  PutString(unknown_section, std::string("\x03\x00\x00", 3));
  EXPECT_EQ(table_format::ParseDescription(unknown_section).error().code, ErrorCode::kUnsupported);
  std::string unknown_tag = bytes;
  PutVarint(unknown_tag, 99);
  PutString(unknown_tag, "later");
  EXPECT_TRUE(table_format::ParseDescription(unknown_tag));
}

// Splits a table into parts, modifies them, and reassembles it with valid checksums.
class Forgery {
 public:
  Forgery(FileSystem& files, std::uint64_t table_id) : table_id_(table_id) {
    const std::string file = ReadFile(files, kPath);
    const std::size_t footer_at = file.size() - table_format::kFooterBytes;
    const auto footer =
        table_format::ParseFooter(std::string_view(file).substr(footer_at), footer_at).value();
    const std::string properties =
        Content(file, footer.properties.offset, footer.properties.stored_bytes);
    description_ = table_format::ParseDescription(properties).value();
    filter_ = Content(file, description_.filter.offset, description_.filter.stored_bytes);
    index_ = Content(file, description_.index.offset, description_.index.stored_bytes);
    const auto index = TableIndex::Parse(index_, description_.filter.offset).value();
    for (std::uint32_t i = 0; i < index.block_count(); ++i) {
      blocks_.push_back(Content(file, index.extent(i).offset, index.extent(i).stored_bytes));
      codecs_.push_back(static_cast<Codec>(file[index.extent(i).offset + blocks_.back().size()]));
    }
    if (footer.dictionary.stored_bytes > 0) {
      dictionary_ = ReadDictionary(*files.OpenReadable(kPath).value(), footer).value().dictionary;
    }
  }

  // Changes a few bytes of one part, preserving its length.
  void Change(Random& random) {
    const std::uint64_t part = random.Below(blocks_.size() + 2);
    std::string& other = part == blocks_.size() ? index_ : filter_;
    std::string& bytes = dictionary_ && random.OneIn(5) ? dictionary_->content
                         : part < blocks_.size()        ? blocks_[part]
                                                        : other;
    for (std::uint64_t changes = 1 + random.Below(3); changes > 0 && !bytes.empty(); --changes) {
      const std::size_t limit =
          random.OneIn(2) ? std::min<std::size_t>(40, bytes.size()) : bytes.size();
      char& byte = bytes[random.Below(limit)];
      byte = static_cast<char>(random.OneIn(2) ? random.Below(9) : random.Next());
    }
    if (random.OneIn(4)) {
      std::swap(blocks_.front(), blocks_.back());
    }
    if (features() != 0 && random.OneIn(8)) {
      codecs_[random.Below(codecs_.size())] = static_cast<Codec>(random.Below(7));
    }
  }

  std::string& block(std::size_t number) { return blocks_[number]; }
  std::optional<TableDictionary>& dictionary() { return dictionary_; }

  std::string Assemble() {
    std::string file;
    for (std::size_t i = 0; i < blocks_.size(); ++i) {
      Append(file, blocks_[i], codecs_[i]);
    }
    description_.filter = Append(file, filter_);
    description_.index = Append(file, index_);
    std::string properties;
    table_format::PutDescription(properties, description_);
    const table_format::Extent extent = Append(file, properties);
    if (dictionary_) {
      file += EncodeDictionary(*dictionary_, {table_id_, file.size()});
    }
    table_format::PutFooter(
        file, {.table_id = table_id_, .features = features(), .properties = extent}, file.size());
    return file;
  }

 private:
  std::uint32_t features() const {
    return (dictionary_ ? table_format::kDictionary : 0) |
           (description_.properties.dense.has_packed_pages ? table_format::kPackedPages : 0);
  }
  static std::string Content(const std::string& file, std::uint64_t offset, std::uint64_t stored) {
    return file.substr(offset, stored - table_format::kTrailerBytes);
  }
  table_format::Extent Append(std::string& file, const std::string& content,
                              Codec codec = Codec::kNone) const {
    const std::size_t start = file.size();
    file += content;
    table_format::PutTrailer(file, start, codec, {table_id_, start});
    return {.offset = start, .stored_bytes = file.size() - start};
  }

  std::uint64_t table_id_;
  table_format::Description description_;
  std::vector<std::string> blocks_;
  std::vector<Codec> codecs_;
  std::string filter_;
  std::string index_;
  std::optional<TableDictionary> dictionary_;
};

// The value is read twice: when the iterator reaches it, and when it is requested.
TEST(DamagedTable, ALazilyLoadedValueIsVerifiedOnEveryRead) {
  MemoryFileSystem files;
  Random random(78);
  const Entries entries = {{"k", 1, Kind::kPut, RandomBytes(random, 2 * kLargeValueBytes, 256)}};
  WriteTable(files, entries, {.path = kPath});
  const std::string byte = ReadFile(files, kPath).substr(kLargeValueBytes, 1);
  const std::string other(1, static_cast<char>(byte.front() ^ 1));
  const auto change_to = [&files](const std::string& now) {
    files.OpenSlotted(kPath).value()->Write(kLargeValueBytes, now).value();
  };
  const auto expect_named = [](const Result<void>& result) {
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().code, ErrorCode::kCorruption);
    EXPECT_NE(result.error().context.find("L1_042.sst @0: checksum"), std::string::npos)
        << result.error().Describe();
  };
  const auto table = Table::Open(files, kPath, std::make_shared<BlockCache>(1 << 16)).value();
  constexpr auto kDeferred = Table::Scan::LargeValues::kDeferred;
  Table::Scan scan(table, Table::Scan::Cached::kUse, Table::Scan::kReadBytes, kDeferred);
  Table::Cursor cursor(*table, kSequenceMax, true, Table::Cursor::LargeValues::kDeferred);
  cursor.SeekToFirst();
  ASSERT_TRUE(scan.valid() && cursor.valid() && cursor.value_is_deferred());
  change_to(other);
  std::string value(entries[0].value.size(), '\0');
  expect_named(scan.OpenValue()->Read(value));
  cursor.LoadValue();
  EXPECT_FALSE(cursor.valid());
  expect_named(cursor.status());

  const Table::Scan late(table, Table::Scan::Cached::kUse, Table::Scan::kReadBytes, kDeferred);
  EXPECT_FALSE(late.valid());
  expect_named(late.status());
  cursor.SeekToFirst();
  EXPECT_FALSE(cursor.valid());
  expect_named(cursor.status());

  change_to(byte);
  cursor.SeekToFirst();
  ASSERT_TRUE(cursor.valid());
  cursor.LoadValue();
  ASSERT_TRUE(cursor.valid());
  EXPECT_TRUE(cursor.value() == entries[0].value);
}

// The results do not matter, but no read may crash, hang or go out of bounds.
std::size_t ReadEverything(const Table& table, const Entries& entries, Random& random) {
  std::size_t bytes = 0;
  const std::size_t steps = 4 * entries.size();
  for (const OwnedEntry& entry : entries) {
    if (const auto found = Reading().Find(table, entry.key, random.Below(1000)); found && *found) {
      bytes += (*found)->value.size();
    }
  }
  for (const std::uint64_t as_of : {kSequenceMax.value, std::uint64_t{500}}) {
    Table::Cursor cursor(table.shared_from_this(), {as_of});
    cursor.Seek(entries[random.Below(entries.size())].key);
    for (std::size_t i = 0; i < steps && cursor.valid(); ++i) {
      bytes += cursor.key().size() + cursor.state().value.size();
      random.OneIn(2) ? cursor.Next() : cursor.Prev();
    }
    cursor.SeekToLast();
    for (std::size_t i = 0; i < steps && cursor.valid(); ++i) {
      bytes += cursor.key().size() + cursor.state().value.size();
      cursor.Prev();
    }
    cursor.SeekForPrev(entries[random.Below(entries.size())].key);
  }
  std::size_t i = 0;
  for (Table::Scan scan(table.shared_from_this()); i < steps && scan.valid(); scan.Next(), ++i) {
    bytes += scan.entry().key.size() + scan.entry().value.size();
  }
  static_cast<void>(table.Verify());
  return bytes;
}

void ReadForgeries(const Variant& variant, const Shape& shape, std::size_t block_bytes,
                   std::size_t rounds) {
  MemoryFileSystem files;
  Random random(77);
  constexpr std::uint64_t kId = 99;
  const Entries entries = RandomEntries(random, shape);
  variant.Write(files, entries, {.path = kPath, .table_id = kId, .block_bytes = block_bytes});
  const Forgery intact(files, kId);
  EXPECT_EQ(Forgery(intact).Assemble(), ReadFile(files, kPath));
  std::size_t opened = 0;
  std::size_t bytes = 0;
  for (std::size_t round = 0; round < rounds; ++round) {
    Forgery forged = intact;
    forged.Change(random);
    files.SetContent(kPath, forged.Assemble());
    const auto table = Table::Open(files, kPath, MakeCache(1 << 16, variant.is_crowded));
    if (table) {
      ++opened;
      bytes += ReadEverything(**table, entries, random);
    } else {
      EXPECT_EQ(table.error().code, ErrorCode::kCorruption);
    }
  }
  EXPECT_GT(opened, rounds / 3);
  EXPECT_GT(bytes, 0u);
}

TEST(ForgedTable, NeverCausesAnOutOfBoundsRead) {
  ReadForgeries(kPlain, {.count = 40, .versions_max = 12}, 200, 3000);
}

TEST(ForgedTable, NeverCausesAnOutOfBoundsReadOfDenseBlocks) {
  for (const Variant& variant : {kExpandedPages, kStoredPages, kZstdDictionary}) {
    SCOPED_TRACE(variant.name);
    ReadForgeries(variant,
                  {.count = 24, .value_bytes_max = 400, .versions_max = 5, .has_records = true},
                  600, 600);
  }
}

TEST(ForgedTable, NeverCausesAnOutOfBoundsReadOfPackedPages) {
  for (const Variant& variant : {kExpandedPackedPages, kStoredPackedPages}) {
    SCOPED_TRACE(variant.name);
    ReadForgeries(variant, {.count = 60, .value_bytes_max = 3, .versions_max = 2}, 600, 300);
    ReadForgeries(variant,
                  {.count = 8, .key_bytes_max = 60, .value_bytes_max = 3, .versions_max = 30}, 1000,
                  300);
  }
}

// A table of dense pages that a test changes, and then opens with valid checksums.
class ForgedPages : public testing::Test {
 protected:
  ForgedPages() {
    Random random(3);
    entries_ = Records(random, 100);
    const Making making = Dense(Compression::kDense, {.path = kPath});
    WriteTable(files_, entries_, making);
    forgery_.emplace(files_, making.table_id);
  }
  // Makes the last code of the first page one without text. Returns the entry that it belongs to.
  const OwnedEntry& BreakFirstPage() {
    std::string& page = forgery_->block(0);
    StoreLittle(&page[page.size() - sizeof(PhraseCode)],
                static_cast<PhraseCode>(kPhraseCodesMax - 1));
    return entries_[LoadLittle<std::uint32_t>(&page[block_format::kCountAt]) - 1];
  }
  Result<std::shared_ptr<const Table>> Open(bool is_crowded) {
    files_.SetContent(kPath, forgery_->Assemble());
    return Table::Open(files_, kPath, MakeCache(1 << 20, is_crowded));
  }

  MemoryFileSystem files_;
  Entries entries_;
  std::optional<Forgery> forgery_;
};

template <typename T>
void ExpectCorruption(const Result<T>& result, std::string_view text) {
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code, ErrorCode::kCorruption);
  EXPECT_NE(result.error().context.find(text), std::string::npos) << result.error().Describe();
}

TEST_F(ForgedPages, AValueThatFailsToDecodeFailsEveryKindOfRead) {
  const OwnedEntry& broken = BreakFirstPage();
  constexpr std::string_view kText = "L1_042.sst @0: invalid dense page";
  for (const bool is_crowded : {false, true}) {
    const auto table = Open(is_crowded).value();
    for (int i = 0; i < 200; ++i) {  // Enough to promote the page.
      ExpectCorruption(Reading().Find(*table, broken.key), kText);
    }
    Table::Cursor cursor(table, kSequenceMax);
    for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
      EXPECT_LE(cursor.key(), broken.key);
      EXPECT_EQ(cursor.value().empty(), cursor.key() == broken.key);
    }
    ExpectCorruption(cursor.status(), kText);
    ExpectCorruption(Table::Scan(table).status(), kText);
    ExpectCorruption(table->Verify(), kText);
    EXPECT_EQ(Reading().Find(*table, entries_.back().key).value(), entries_.back());
  }
}

// The failed seek must not leave its prefetched block to the next one, which would cache it.
TEST_F(ForgedPages, ASeekAfterAFailedValueFindsItsOwnBlock) {
  const OwnedEntry& broken = BreakFirstPage();
  const auto table = Open(true).value();
  Table::Cursor cursor(table, kSequenceMax);
  cursor.Seek(broken.key);
  EXPECT_EQ(cursor.value(), "");
  cursor.FindBlock({SeekTarget::kLast});
  cursor.PrefetchBlock();
  cursor.SeekToLast();
  ExpectCorruption(cursor.status(), "invalid dense page");
  cursor.Seek(entries_[50].key);
  EXPECT_TRUE(cursor.valid() && cursor.key() == entries_[50].key);
  EXPECT_EQ(Reading().Find(*table, entries_[50].key).value(), entries_[50]);
}

TEST_F(ForgedPages, APhraseListMustHaveTheIdOfTheProperties) {
  forgery_->dictionary()->content[1] ^= 1;
  ExpectCorruption(Open(false), "phrase table has the wrong id");
}

TEST_F(ForgedPages, APageWithoutADictionaryIsCorrupt) {
  forgery_->dictionary().reset();
  for (const bool is_crowded : {false, true}) {
    ExpectCorruption(Reading().Find(*Open(is_crowded).value(), entries_[0].key),
                     "needs a dictionary");
  }
}

TEST_F(ForgedPages, APageWithAZstdDictionaryIsCorrupt) {
  forgery_->dictionary()->kind = DictionaryKind::kZstd;
  for (const bool is_crowded : {false, true}) {
    ExpectCorruption(Reading().Find(*Open(is_crowded).value(), entries_[0].key),
                     "needs a dictionary");
  }
}

TEST_F(ForgedPages, AnUnknownKindOfDictionaryIsUnsupported) {
  forgery_->dictionary()->kind = static_cast<DictionaryKind>(3);
  EXPECT_EQ(Open(false).error().code, ErrorCode::kUnsupported);
}

// A table whose first packed page a test changes, and then opens with valid checksums.
class ForgedPackedPage : public testing::Test {
 protected:
  void Write(const Entries& entries) {
    kStoredPackedPages.Write(files_, entries, {.path = kPath});
    forgery_.emplace(files_, Making().table_id);
  }
  // The bytes of the list of keys, or else of values.
  std::span<char> ListBytes(bool keys) {
    std::string& page = forgery_->block(0);
    Decoder in(page);
    in.Bytes(Block::ParseStamps(page).value().keys().size());
    const std::string_view key_list = in.String();
    const std::string_view list = keys ? key_list : in.rest();
    return {page.data() + (list.data() - page.data()), list.size()};
  }
  std::shared_ptr<const Table> Open(std::size_t cache_bytes) {
    files_.SetContent(kPath, forgery_->Assemble());
    return Table::Open(files_, kPath, MakeCache(cache_bytes, false)).value();
  }
  void ExpectEveryKindOfReadToFail(bool breaks_keys) {
    constexpr std::string_view kText = "L1_042.sst @0: invalid packed page: malformed";
    const Entries entries = IndexEntries(random_, 300);
    Write(entries);
    ListBytes(breaks_keys)[0] = 3;
    for (const std::size_t cache_bytes : {0U, 1U << 20}) {
      const auto table = Open(cache_bytes);
      for (int i = 0; i < 20; ++i) {  // Enough to promote the page.
        ExpectCorruption(Reading().Find(*table, entries[0].key), kText);
      }
      Table::Cursor cursor(table, kSequenceMax);
      cursor.SeekToFirst();
      EXPECT_FALSE(cursor.valid());
      ExpectCorruption(cursor.status(), kText);
      for (cursor.SeekToLast(); cursor.valid(); cursor.Prev()) {
        EXPECT_TRUE(Expected(entries, cursor.key(), 1));
      }
      ExpectCorruption(cursor.status(), kText);
      ExpectCorruption(Table::Scan(table).status(), kText);
      ExpectCorruption(table->Verify(), kText);
      EXPECT_EQ(Reading().Find(*table, entries.back().key).value(), entries.back());
    }
    const auto damaged = DamagedTable::Open(files_, kPath).value();
    EXPECT_EQ(Salvage(*damaged).back(), entries.back());
    EXPECT_EQ(damaged->gaps().size(), 1u);
  }

  MemoryFileSystem files_;
  Random random_{3};
  std::optional<Forgery> forgery_;
};

TEST_F(ForgedPackedPage, MalformedKeysFailEveryKindOfRead) { ExpectEveryKindOfReadToFail(true); }

TEST_F(ForgedPackedPage, MalformedValuesFailEveryKindOfRead) { ExpectEveryKindOfReadToFail(false); }

TEST_F(ForgedPackedPage, AKeyThatFailsToDecodeEndsTheCursorWithAnError) {
  const Entries entries = IndexEntries(random_, 300);
  Write(entries);
  ASSERT_EQ(ListBytes(true)[0], 2);
  StoreLittle<std::uint16_t>(&ListBytes(true)[2], 1);  // The limit for the bytes of a group.
  Table::Cursor cursor(Open(0), kSequenceMax);
  for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
    EXPECT_TRUE(entries[0].key.starts_with(cursor.key()));
    EXPECT_FALSE(cursor.status());
  }
  ExpectCorruption(cursor.status(), "malformed keys");
}

TEST_F(ForgedPackedPage, KeysOutOfOrderFailVerificationAndTrapNoCursor) {
  const Entries entries = RandomEntries(random_, {.count = 100,
                                                  .key_bytes_min = 8,
                                                  .key_bytes_max = 8,
                                                  .value_bytes_max = 0,
                                                  .versions_max = 2});
  Write(entries);
  ASSERT_EQ(ListBytes(true)[0], 1);
  for (int round = 0; round < 50; ++round) {
    std::ranges::copy(RandomBytes(random_, 80, 256), ListBytes(true).last(80).begin());
    const auto table = Open(0);
    EXPECT_FALSE(table->Verify());
    Table::Cursor cursor(table, {random_.Below(1500)});
    std::size_t steps = 0;
    for (cursor.SeekToFirst(); cursor.valid(); cursor.Next()) {
      ASSERT_LE(++steps, entries.size());
    }
    for (cursor.SeekToLast(); cursor.valid(); cursor.Prev()) {
      ASSERT_LE(++steps, 2 * entries.size());
    }
  }
}

// Whether the byte is in the raw size of an extent, which no compressed block can do without.
bool IsInRawBytes(std::uint64_t at, const table_format::Description& about) {
  const std::uint64_t after =
      about.index.end() - table_format::kTrailerBytes - 1 - at;  // May wrap.
  return after / table_format::kIndexValueBytes < about.properties.block_count &&
         after % table_format::kIndexValueBytes < sizeof(std::uint32_t);
}

void ExpectFlipsToLoseOneBlock(const Variant& variant, std::uint64_t block_bytes_max) {
  MemoryFileSystem files;
  const Entries entries = WriteSmallTable(files, variant);
  const std::string intact = ReadFile(files, kPath);
  const table_format::Description about = *DamagedTable::Open(files, kPath).value()->description();
  const std::uint64_t data_end = about.filter.offset;
  for (std::size_t at = 0; at < intact.size() - table_format::kFooterBytes; ++at) {
    SCOPED_TRACE(at);
    std::string bytes = intact;
    bytes[at] ^= 0x10;
    files.SetContent(kPath, bytes);
    const auto table = DamagedTable::Open(files, kPath, at % 2 * 1024).value();
    const Entries read = Salvage(*table);
    EXPECT_EQ(!table->dictionary_check(), at >= table->footer().dictionary.offset);
    const bool loses_size = variant.is_dense && IsInRawBytes(at, about);
    if (at >= data_end &&
        !loses_size) {  // Includes the first block's extent, which has only one neighbour.
      ASSERT_TRUE(table->gaps().empty());
      ASSERT_EQ(read, entries);
      continue;
    }
    ASSERT_EQ(table->gaps().size(), 1u);
    const TableGap& gap = table->gaps().front();
    EXPECT_TRUE(loses_size || (gap.offset <= at && at < gap.end));
    EXPECT_LT(gap.end - gap.offset, block_bytes_max);
    const auto after_gap = std::ranges::mismatch(read, entries).in1;
    EXPECT_TRUE(std::equal(after_gap, read.end(), entries.end() - (read.end() - after_gap)));
  }
}

TEST(DamagedTable, OneFlippedByteBeforeTheFooterLosesAtMostOneBlock) {
  ExpectFlipsToLoseOneBlock(kPlain, 512);
}

TEST(DamagedTable, OneFlippedByteLosesAtMostOneDenseBlock) {
  ExpectFlipsToLoseOneBlock(kExpandedPages, 1024);
  ExpectFlipsToLoseOneBlock(kZstdDictionary, 1024);
  ExpectFlipsToLoseOneBlock(kExpandedPackedPages, 1024);
}

}  // namespace
}  // namespace firn::table_damage_test
