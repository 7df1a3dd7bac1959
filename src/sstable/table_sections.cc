// SPDX-License-Identifier: Apache-2.0
//
// One read of the file's tail fetches the footer and properties. A second fetches the filter and
// index, unless the first already covered them. A dictionary is read by itself.
#include "sstable/table_sections.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "sstable/blob_census.h"
#include "sstable/phrase_table.h"
#include "sstable/table_cursor.h"
#include "sstable/table_dictionary.h"

namespace firn {

using table_format::Corrupt;
using table_format::Description;
using table_format::Extent;
using table_format::Footer;
using table_format::kFooterBytes;
using table_format::kTrailerBytes;

namespace {

constexpr std::uint64_t kTailBytes = 8 << 10;

// Buffers a suffix of the file and parses sections from it.
class TailReader {
 public:
  TailReader(std::string name, const ReadableFile& file, std::uint64_t file_bytes)
      : name_(std::move(name)), file_(file), file_bytes_(file_bytes), begin_(file_bytes) {}

  // Extends the buffer back to `offset`.
  Result<void> ExtendTo(std::uint64_t offset);
  Result<Footer> ReadFooter();
  Result<Description> ReadDescription(const Footer& footer, BlobFileId ordinals_of = {});
  Result<BloomFilter> ReadFilter(const Footer& footer, const Description& description);
  Result<TableIndex> ReadIndex(const Footer& footer, const Description& description);
  Result<OpenedDictionary> OpenDictionary(const Footer& footer, const Description& description,
                                          const std::shared_ptr<BlockCache>& cache);
  // Moves out the bytes from `offset` on, which must be buffered. Must be the last call.
  std::string TakeFrom(std::uint64_t offset) {
    bytes_.erase(0, static_cast<std::size_t>(offset - begin_));
    return std::move(bytes_.append(after_properties_));
  }

 private:
  Error At(std::uint64_t offset, const Error& error) const {
    return {error.code, "table " + name_ + " @" + std::to_string(offset) + ": " + error.context};
  }
  // Returns a section's verified content. Sections are never compressed.
  Result<std::string_view> Content(const Extent& extent, std::uint64_t table_id) const;

  const std::string name_;
  const ReadableFile& file_;
  const std::uint64_t file_bytes_;
  std::uint64_t begin_;
  std::string bytes_;
  std::string after_properties_;  // If the table has a dictionary, bytes_ ends with them.
};

Result<void> TailReader::ExtendTo(std::uint64_t offset) {
  if (offset >= begin_) {
    return {};
  }
  const auto missing = static_cast<std::size_t>(begin_ - offset);
  std::string bytes(missing + bytes_.size(), '\0');
  FIRN_TRY_ASSIGN(const std::size_t got, file_.Read(offset, std::span(bytes).first(missing)));
  if (got != missing) {
    return At(offset, Corrupt("short read: got " + std::to_string(got) + " bytes, expected " +
                              std::to_string(missing)));
  }
  bytes_.copy(bytes.data() + missing, bytes_.size());
  bytes_ = std::move(bytes);
  begin_ = offset;
  return {};
}

Result<Footer> TailReader::ReadFooter() {
  const Result<void> read = ExtendTo(file_bytes_ - std::min(file_bytes_, kTailBytes));
  // An unreadable sector may hold only one copy of a dictionary. Otherwise the error stands.
  if (!read && (read.error().code != ErrorCode::kIo ||
                !ExtendTo(file_bytes_ - std::min<std::uint64_t>(file_bytes_, kFooterBytes)))) {
    return read.error();
  }
  if (file_bytes_ < kFooterBytes) {
    return At(0, Corrupt("file has " + std::to_string(file_bytes_) +
                         " bytes, too few for a footer of " + std::to_string(kFooterBytes)));
  }
  const std::uint64_t offset = file_bytes_ - kFooterBytes;
  auto footer = table_format::ParseFooter(std::string_view(bytes_).substr(offset - begin_), offset);
  if (!footer) {
    return At(offset, footer.error());
  }
  if (footer->dictionary.stored_bytes == 0) {
    return read ? footer : read.error();
  }
  after_properties_ = bytes_.substr(offset - begin_);
  begin_ = std::min(begin_, footer->dictionary.offset);
  bytes_.resize(footer->dictionary.offset - begin_);
  return footer;
}

Result<OpenedDictionary> TailReader::OpenDictionary(const Footer& footer,
                                                    const Description& description,
                                                    const std::shared_ptr<BlockCache>& cache) {
  if (footer.dictionary.stored_bytes == 0) {
    return OpenedDictionary{};
  }
  const std::uint64_t offset = footer.dictionary.offset;
  Result<DictionarySection> section = ReadDictionary(file_, footer);
  if (!section) {
    return At(offset, section.error());
  }
  after_properties_.insert(0, section->stored);
  OpenedDictionary opened{.check = section->damage ? At(offset, *section->damage) : Result<void>()};
  if (section->dictionary.kind == DictionaryKind::kPhrases) {
    const Result<PhraseList> phrases = PhraseList::Parse(section->dictionary.content);
    if (!phrases || phrases->id != description.properties.dense.phrases_id) {
      return At(offset, phrases ? Corrupt("phrase table has the wrong id") : phrases.error());
    }
    opened.phrases = PhraseRegistry::Share(*phrases, cache);
  }
  return opened;
}

Result<std::string_view> TailReader::Content(const Extent& extent, std::uint64_t table_id) const {
  const std::string_view stored =
      std::string_view(bytes_).substr(extent.offset - begin_, extent.stored_bytes);
  auto codec = table_format::CheckTrailer(stored, table_id, extent.offset);
  if (!codec) {
    return At(extent.offset, codec.error());
  }
  if (*codec != Codec::kNone) {
    return At(extent.offset, Corrupt("section has codec " +
                                     std::to_string(static_cast<int>(*codec)) + ", expected 0"));
  }
  return stored.substr(0, stored.size() - kTrailerBytes);
}

Result<Description> TailReader::ReadDescription(const Footer& footer, BlobFileId ordinals_of) {
  FIRN_TRY(ExtendTo(footer.properties.offset));
  FIRN_TRY_ASSIGN(auto content, Content(footer.properties, footer.table_id));
  auto description = table_format::ParseDescription(content, ordinals_of);
  if (!description) {
    return At(footer.properties.offset, description.error());
  }
  // Filter and index fill the file between the blocks and the properties.
  const Extent& filter = description->filter;
  const Extent& index = description->index;
  if (filter.offset > index.offset || index.offset > footer.properties.offset ||
      filter.stored_bytes != index.offset - filter.offset ||
      index.stored_bytes != footer.properties.offset - index.offset) {
    return At(footer.properties.offset,
              Corrupt("filter @" + std::to_string(filter.offset) + " and index @" +
                      std::to_string(index.offset) + " are not contiguous with the properties"));
  }
  description->properties.file_bytes = file_bytes_;
  return description;
}

Result<BloomFilter> TailReader::ReadFilter(const Footer& footer, const Description& description) {
  const Extent& extent = description.filter;
  FIRN_TRY_ASSIGN(auto content, Content(extent, footer.table_id));
  const unsigned probes = description.filter_probes;
  if (content.empty()) {
    return BloomFilter();
  }
  if (content.size() % kBloomLineBytes != 0 || probes == 0 || probes > kBloomProbesMax) {
    return At(extent.offset, Corrupt("invalid filter: " + std::to_string(content.size()) +
                                     " bytes with " + std::to_string(probes) + " probes"));
  }
  std::vector<BloomLine> lines(content.size() / kBloomLineBytes);
  content.copy(reinterpret_cast<char*>(lines.data()), content.size());
  return BloomFilter(std::move(lines), probes);
}

Result<TableIndex> TailReader::ReadIndex(const Footer& footer, const Description& description) {
  const Extent& extent = description.index;
  FIRN_TRY_ASSIGN(auto content, Content(extent, footer.table_id));
  auto index = TableIndex::Parse(content, description.filter.offset);
  if (!index) {
    return At(extent.offset, index.error());
  }
  const TableProperties& properties = description.properties;
  if (index->block_count() != properties.block_count ||
      (properties.block_count == 0) != (properties.entry_count == 0)) {
    return At(extent.offset,
              Corrupt("index has " + std::to_string(index->block_count()) + " blocks, expected " +
                      std::to_string(properties.block_count)));
  }
  return index;
}

Result<Description> ReadDescriptionOf(const TableInput& input, BlobFileId ordinals_of) {
  Description description;
  const auto read = [&](const ReadableFile& file) -> Result<void> {
    FIRN_TRY_ASSIGN(const std::uint64_t file_bytes, file.Size());
    TailReader tail(input.name, file, file_bytes);
    FIRN_TRY_ASSIGN(const Footer footer, tail.ReadFooter());
    FIRN_TRY_ASSIGN(description, tail.ReadDescription(footer, ordinals_of));
    return {};
  };
  FIRN_TRY(input.Read(read));
  return description;
}

}  // namespace

Result<TableSections> ReadTableSections(const TableInput& input,
                                        const std::shared_ptr<BlockCache>& cache) {
  std::optional<TableSections> readable;
  const auto read = [&](const ReadableFile& file) -> Result<void> {
    TableSections sections;
    FIRN_TRY_ASSIGN(const std::uint64_t file_bytes, file.Size());
    TailReader tail(input.name, file, file_bytes);
    FIRN_TRY_ASSIGN(const Footer footer, tail.ReadFooter());
    FIRN_TRY_ASSIGN(Description description, tail.ReadDescription(footer));
    if (input.creation && *input.creation != description.creation) {
      return Corrupt("table " + input.name + ": the file contains number " +
                     std::to_string(description.creation));
    }
    std::string().swap(description.sample);
    std::string().swap(description.disk_sample);
    FIRN_TRY(tail.ExtendTo(description.filter.offset));
    FIRN_TRY_ASSIGN(sections.filter, tail.ReadFilter(footer, description));
    description.properties.filter_bits = sections.filter.bits();
    FIRN_TRY_ASSIGN(sections.index, tail.ReadIndex(footer, description));
    FIRN_TRY_ASSIGN(OpenedDictionary dictionary, tail.OpenDictionary(footer, description, cache));
    sections.tail = tail.TakeFrom(description.filter.offset);
    sections.source = std::make_shared<const TableSource>(input, footer, std::move(description),
                                                          cache, std::move(dictionary));
    return readable.emplace(std::move(sections)).source->dictionary_check;
  };
  if (Result<void> intact = input.Read(read); !readable) {
    return std::move(intact).error();
  }
  return *std::move(readable);
}

Result<TableSections> ReadTableSections(FileSystem& files, const std::string& path,
                                        const std::shared_ptr<BlockCache>& cache) {
  FIRN_TRY_ASSIGN(const TableInput input, TableInput::Open(files, path));
  return ReadTableSections(input, cache);
}

Result<TableSample> ReadTableSample(const TableInput& input) {
  FIRN_TRY_ASSIGN(const Description description, ReadDescriptionOf(input, {}));
  FIRN_TRY_ASSIGN(TableSample sample,
                  ParseTableSample(description.sample, description.disk_sample));
  sample.all_expired_at = UnixTime(
      static_cast<std::int64_t>(std::min<std::uint64_t>(description.all_expired_at, INT64_MAX)));
  return sample;
}

Result<void> ReadBlobOrdinals(const TableInput& input, BlobFileId blob_file,
                              std::vector<std::uint32_t>& ordinals) {
  FIRN_TRY_ASSIGN(const Description description, ReadDescriptionOf(input, blob_file));
  if (description.blob_ordinals.empty() ||
      !AppendBlobOrdinals(description.blob_ordinals.front(), ordinals)) {
    Error error = Corrupt("table " + input.name + ": does not list its references to blob file " +
                          std::to_string(blob_file.value));
    if (input.on_damage) {
      input.on_damage(error);
    }
    return error;
  }
  return {};
}

}  // namespace firn
