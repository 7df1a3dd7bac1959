// SPDX-License-Identifier: Apache-2.0
#include "sstable/table_format.h"

#include <algorithm>
#include <array>
#include <bit>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "base/text/hex.h"

namespace firn::table_format {

namespace {

// Property tags. Readers skip unknown tags, so a mandatory one also needs a feature bit.
enum class Tag : std::uint8_t {
  kEntryCount = 1,
  kTombstoneCount = 2,
  kKeyBytes = 3,
  kValueBytes = 4,
  kBlockCount = 5,
  kFilterProbes = 6,
  kSmallestSequence = 7,
  kLargestSequence = 8,
  kSmallestKey = 9,
  kLargestKey = 10,
  kCreation = 11,
  kSection = 12,
  kBlobUse = 13,
  kSample = 14,
  kDense = 15,
  kDiskSample = 16,
  kAllExpiredAt = 17,
};

constexpr std::array<std::string_view, 6> kFeatures = {
    "range tombstones", "merge operands",         "expiring entries",
    "blob references",  "compression dictionary", "partitioned index"};

std::string Hex(std::uint64_t value) { return text::HexNumber(value, 16); }

std::uint64_t Checksum(std::string_view bytes, std::uint64_t table_id, std::uint64_t offset) {
  return Hash64(bytes) ^ Mix64(table_id, offset);
}

// Returns the trailer's codec if its checksum equals `got`.
Result<Codec> CodecIfChecked(std::uint64_t got, std::string_view trailer) {
  const auto want = LoadLittle<std::uint64_t>(trailer.data() + 1);
  if (got != want) {
    return Corrupt("checksum is " + Hex(got) + ", expected " + Hex(want));
  }
  return static_cast<Codec>(trailer.front());
}

void PutNumber(std::string& out, Tag tag, std::uint64_t value) {
  PutVarint(out, static_cast<std::uint64_t>(tag));
  PutVarint(out, VarintBytes(value));
  PutVarint(out, value);
}

void PutBytes(std::string& out, Tag tag, std::string_view bytes) {
  PutVarint(out, static_cast<std::uint64_t>(tag));
  PutString(out, bytes);
}

void PutSection(std::string& out, SectionKind kind, const Extent& extent) {
  std::string field;
  PutVarint(field, static_cast<std::uint64_t>(kind));
  PutVarint(field, extent.offset);
  PutVarint(field, extent.stored_bytes);
  PutBytes(out, Tag::kSection, field);
}

std::string FeatureName(unsigned bit) {
  std::string name = "feature bit " + std::to_string(bit);
  if (bit < kFeatures.size()) {
    name.append(" (").append(kFeatures[bit]).append(")");
  }
  return name;
}

Result<void> ParseSection(std::string_view field, Description& description) {
  Decoder decoder(field);
  const std::uint64_t kind = decoder.Varint();
  const Extent extent{.offset = decoder.Varint(), .stored_bytes = decoder.Varint()};
  if (!decoder.ok() || !decoder.done()) {
    return Corrupt("malformed section handle in the properties");
  }
  if (kind == static_cast<std::uint64_t>(SectionKind::kFilter)) {
    description.filter = extent;
  } else if (kind == static_cast<std::uint64_t>(SectionKind::kIndex)) {
    description.index = extent;
  } else {
    return Error{ErrorCode::kUnsupported, "unknown section kind " + std::to_string(kind) +
                                              ", this version supports 1 and 2"};
  }
  return {};
}

Result<void> ParseBlobUse(std::string_view field, BlobFileId ordinals_of,
                          Description& description) {
  Decoder decoder(field);
  const BlobUse use{.file = {decoder.Varint()}, .bytes = decoder.Varint()};
  std::vector<BlobUse>& uses = description.properties.blob_uses;
  if (!decoder.ok() || use.file <= (uses.empty() ? BlobFileId{} : uses.back().file)) {
    return Corrupt("malformed blob references in the properties");
  }
  uses.push_back(use);
  description.NoteBlobOrdinals(decoder.rest());
  if (use.file == ordinals_of) {
    description.blob_ordinals.emplace_back(decoder.rest());
  }
  return {};
}

// Returns the field for a numeric tag, or null for any other tag.
std::uint64_t* NumberOf(std::uint64_t tag, Description& description, std::uint64_t& probes) {
  TableProperties& properties = description.properties;
  switch (static_cast<Tag>(std::min<std::uint64_t>(tag, UINT8_MAX))) {
    case Tag::kEntryCount: return &properties.entry_count;
    case Tag::kTombstoneCount: return &properties.tombstone_count;
    case Tag::kKeyBytes: return &properties.key_bytes;
    case Tag::kValueBytes: return &properties.value_bytes;
    case Tag::kBlockCount: return &properties.block_count;
    case Tag::kFilterProbes: return &probes;
    case Tag::kSmallestSequence: return &properties.smallest_sequence.value;
    case Tag::kLargestSequence: return &properties.largest_sequence.value;
    case Tag::kCreation: return &description.creation;
    case Tag::kAllExpiredAt: return &description.all_expired_at;
    default: return nullptr;
  }
}

}  // namespace

void PutTrailer(std::string& out, std::size_t section_start, Codec codec, Place place) {
  out.push_back(static_cast<char>(codec));
  const std::string_view covered = std::string_view(out).substr(section_start);
  PutLittle(out, Checksum(covered, place.table_id, place.offset));
}

void PutTrailer(std::string& out, Hasher64& content, Place place) {
  const char codec = static_cast<char>(Codec::kNone);
  out.push_back(codec);
  content.Add({&codec, 1});
  PutLittle(out, content.value() ^ Mix64(place.table_id, place.offset));
}

Result<Codec> CheckTrailer(std::string_view stored, std::uint64_t table_id, std::uint64_t offset) {
  if (stored.size() < kTrailerBytes) {
    return Corrupt("only " + std::to_string(stored.size()) +
                   " bytes, too few for a 9-byte trailer");
  }
  const std::size_t covered = stored.size() - sizeof(std::uint64_t);
  return CodecIfChecked(Checksum(stored.substr(0, covered), table_id, offset),
                        stored.substr(stored.size() - kTrailerBytes));
}

Result<Codec> CheckTrailer(Hasher64& content, std::string_view trailer, Place place) {
  content.Add(trailer.substr(0, 1));
  return CodecIfChecked(content.value() ^ Mix64(place.table_id, place.offset), trailer);
}

// table_id:u64 properties_offset:u64 properties_bytes:u64 features:u32 version:u32 checksum:u64
// magic:u64
void PutFooter(std::string& out, const Footer& footer, std::uint64_t offset) {
  const std::size_t start = out.size();
  PutLittle(out, footer.table_id);
  PutLittle(out, footer.properties.offset);
  PutLittle(out, footer.properties.stored_bytes);
  PutLittle(out, footer.features);
  PutLittle(out, footer.version);
  PutLittle(out, Checksum(std::string_view(out).substr(start), footer.table_id, offset));
  PutLittle(out, kMagic);
}

Result<Footer> ParseFooter(std::string_view bytes, std::uint64_t offset) {
  Decoder decoder(bytes);
  Footer footer;
  footer.table_id = decoder.Little<std::uint64_t>();
  footer.properties.offset = decoder.Little<std::uint64_t>();
  footer.properties.stored_bytes = decoder.Little<std::uint64_t>();
  footer.features = decoder.Little<std::uint32_t>();
  footer.version = decoder.Little<std::uint32_t>();
  const auto want = decoder.Little<std::uint64_t>();
  const auto magic = decoder.Little<std::uint64_t>();
  if (!decoder.ok() || magic != kMagic) {
    return Corrupt("not a table: magic number is " + Hex(magic) + ", expected " + Hex(kMagic));
  }
  const std::uint64_t got = Checksum(bytes.substr(0, kFooterBytes - 16), footer.table_id, offset);
  if (got != want) {
    return Corrupt("footer checksum is " + Hex(got) + ", expected " + Hex(want));
  }
  if (footer.version != kVersion) {
    return Error{ErrorCode::kUnsupported, "table format version " + std::to_string(footer.version) +
                                              ", this version reads " + std::to_string(kVersion)};
  }
  if (const std::uint32_t unknown =
          footer.features & ~(kMergeOperands | kBlobReferences | kDictionary | kPackedPages);
      unknown != 0) {
    const auto bit = static_cast<unsigned>(std::countr_zero(unknown));
    return Error{ErrorCode::kUnsupported,
                 FeatureName(bit) + ", this version supports only bits 1, 3, 4 and 6"};
  }
  footer.dictionary = {footer.properties.end(), offset - footer.properties.end()};
  if (footer.properties.offset > offset ||
      footer.properties.stored_bytes > offset - footer.properties.offset ||
      (footer.dictionary.stored_bytes > 0) != ((footer.features & kDictionary) != 0)) {
    return Corrupt("properties @" + std::to_string(footer.properties.offset) + " of " +
                   std::to_string(footer.properties.stored_bytes) +
                   " bytes do not end at the footer");
  }
  return footer;
}

std::string EncodeDenseProperties(const DenseProperties& dense) {
  std::string bytes;
  PutVarint(bytes, (dense.has_dictionary ? 1U : 0U) | (dense.is_settled ? 2U : 0U) |
                       (dense.has_packed_pages ? 4U : 0U));
  PutVarint(bytes, dense.saved_bytes);
  PutVarint(bytes, dense.phrases_id);
  PutVarint(bytes, dense.phrases_memory_bytes);
  return bytes;
}

bool ParseDenseProperties(std::string_view bytes, DenseProperties& dense) {
  constexpr std::uint64_t kBytesMax = std::uint64_t{1} << 48;  // Keeps sums from overflowing.
  Decoder in(bytes);
  const std::uint64_t flags = in.Varint();
  dense = {.saved_bytes = in.Varint(),
           .phrases_id = in.Varint(),
           .phrases_memory_bytes = in.Varint(),
           .has_dictionary = (flags & 1) != 0,
           .is_settled = (flags & 2) != 0,
           .has_packed_pages = (flags & 4) != 0};
  return in.ok() && dense.saved_bytes < kBytesMax && dense.phrases_memory_bytes < kBytesMax;
}

void PutDescription(std::string& out, const Description& description) {
  const TableProperties& properties = description.properties;
  PutNumber(out, Tag::kEntryCount, properties.entry_count);
  PutNumber(out, Tag::kTombstoneCount, properties.tombstone_count);
  PutNumber(out, Tag::kKeyBytes, properties.key_bytes);
  PutNumber(out, Tag::kValueBytes, properties.value_bytes);
  PutNumber(out, Tag::kBlockCount, properties.block_count);
  PutNumber(out, Tag::kFilterProbes, description.filter_probes);
  PutNumber(out, Tag::kSmallestSequence, properties.smallest_sequence.value);
  PutNumber(out, Tag::kLargestSequence, properties.largest_sequence.value);
  PutBytes(out, Tag::kSmallestKey, properties.smallest_key);
  PutBytes(out, Tag::kLargestKey, properties.largest_key);
  PutNumber(out, Tag::kCreation, description.creation);
  PutSection(out, SectionKind::kFilter, description.filter);
  PutSection(out, SectionKind::kIndex, description.index);
  if (!description.sample.empty()) {
    PutBytes(out, Tag::kSample, description.sample);
  }
  if (!description.disk_sample.empty()) {
    PutBytes(out, Tag::kDiskSample, description.disk_sample);
  }
  if (description.all_expired_at > 0) {
    PutNumber(out, Tag::kAllExpiredAt, description.all_expired_at);
  }
  if (properties.dense != DenseProperties{}) {
    PutBytes(out, Tag::kDense, EncodeDenseProperties(properties.dense));
  }
  FIRN_CHECK(description.blob_ordinals.size() == properties.blob_uses.size());
  for (std::size_t i = 0; i < properties.blob_uses.size(); ++i) {
    std::string field;
    PutVarint(field, properties.blob_uses[i].file.value);
    PutVarint(field, properties.blob_uses[i].bytes);
    PutBytes(out, Tag::kBlobUse, field.append(description.blob_ordinals[i]));
  }
}

Result<Description> ParseDescription(std::string_view bytes, BlobFileId ordinals_of) {
  Description description;
  std::uint64_t probes = 0;
  Decoder decoder(bytes);
  while (decoder.ok() && !decoder.done()) {
    const std::uint64_t tag = decoder.Varint();
    const std::string_view field = decoder.String();
    if (!decoder.ok()) {
      break;
    }
    if (std::uint64_t* number = NumberOf(tag, description, probes)) {
      Decoder value(field);
      *number = value.Varint();
      if (!value.ok() || !value.done()) {
        return Corrupt("malformed number in property " + std::to_string(tag));
      }
    } else if (tag == static_cast<std::uint64_t>(Tag::kSmallestKey)) {
      description.properties.smallest_key = field;
    } else if (tag == static_cast<std::uint64_t>(Tag::kLargestKey)) {
      description.properties.largest_key = field;
    } else if (tag == static_cast<std::uint64_t>(Tag::kSection)) {
      FIRN_TRY(ParseSection(field, description));
    } else if (tag == static_cast<std::uint64_t>(Tag::kSample)) {
      description.sample = field;
    } else if (tag == static_cast<std::uint64_t>(Tag::kDiskSample)) {
      description.disk_sample = field;
    } else if (tag == static_cast<std::uint64_t>(Tag::kBlobUse)) {
      FIRN_TRY(ParseBlobUse(field, ordinals_of, description));
    } else if (tag == static_cast<std::uint64_t>(Tag::kDense) &&
               !ParseDenseProperties(field, description.properties.dense)) {
      return Corrupt("malformed property " + std::to_string(tag));
    }
  }
  if (!decoder.ok() || probes > UINT8_MAX) {
    return Corrupt("malformed properties of " + std::to_string(bytes.size()) + " bytes");
  }
  description.filter_probes = static_cast<std::uint32_t>(probes);
  return description;
}

}  // namespace firn::table_format
