// SPDX-License-Identifier: Apache-2.0
//
// The table file format (docs/internals/format/table.md): sections, trailers, properties and
// footer. The footer's position and layout are the same in every format version, so any reader can
// tell corruption from an unknown version.
//
//   block … block | filter | index | properties | dictionary? | footer
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/hash.h"
#include "firn/result.h"
#include "sstable/compression.h"
#include "sstable/table_properties.h"

namespace firn::table_format {

inline constexpr std::uint64_t kMagic = 0x656C6261746E7266;  // "frntable" in the file.
inline constexpr std::uint32_t kVersion = 1;
inline constexpr std::size_t kFooterBytes = 48;
inline constexpr std::size_t kTrailerBytes = 9;
inline constexpr std::size_t kIndexValueBytes = 16;

inline Error Corrupt(std::string what) { return {ErrorCode::kCorruption, std::move(what)}; }

// The location of a block or section.
struct Place {
  std::uint64_t table_id;
  std::uint64_t offset;
};

// Every block and section ends with its codec and a checksum of content and codec. The checksum is
// bound to the table and offset.
void PutTrailer(std::string& out, std::size_t section_start, Codec codec, Place place);
// Overload for a streamed, uncompressed block. `content` must have hashed all of it.
void PutTrailer(std::string& out, Hasher64& content, Place place);
// Verifies the trailer at the end of `stored`. kCorruption reports both checksums.
Result<Codec> CheckTrailer(std::string_view stored, std::uint64_t table_id, std::uint64_t offset);
// Overload for a streamed block. `content` must have hashed everything before the trailer.
Result<Codec> CheckTrailer(Hasher64& content, std::string_view trailer, Place place);

// The file range of a block or section, including its trailer.
struct Extent {
  std::uint64_t offset = 0;
  std::uint64_t stored_bytes = 0;

  std::uint64_t end() const { return offset + stored_bytes; }
};

// A block's entry in the index.
struct BlockExtent {
  std::uint64_t offset = 0;
  std::uint32_t stored_bytes = 0;
  std::uint32_t raw_bytes = 0;  // Decompressed.

  // Decodes the kIndexValueBytes at `value`.
  static BlockExtent Load(const char* value) {
    return {.offset = LoadLittle<std::uint64_t>(value),
            .stored_bytes = LoadLittle<std::uint32_t>(value + 8),
            .raw_bytes = LoadLittle<std::uint32_t>(value + 12)};
  }
  std::uint64_t end() const { return offset + stored_bytes; }
  bool compressed() const { return raw_bytes + kTrailerBytes != stored_bytes; }
};

// Never change these values. Readers reject unknown kinds.
enum class SectionKind : std::uint8_t {
  kFilter = 1,
  kIndex = 2,
  kReservedRangeTombstones = 3,
};

// Bits of Footer::features that this version knows.
inline constexpr std::uint32_t kMergeOperands = 2;   // Timestamped operands (format/operand.h).
inline constexpr std::uint32_t kBlobReferences = 8;  // format/blob_reference.h
inline constexpr std::uint32_t kDictionary = 16;     // table_dictionary.h
inline constexpr std::uint32_t kPackedPages = 64;    // packed_page.h

struct Footer {
  std::uint64_t table_id = 0;
  std::uint32_t version = kVersion;
  std::uint32_t features = 0;  // Bits a reader must support (FeatureName).
  Extent properties;
  Extent dictionary{};  // What lies between the properties and the footer. Not stored.
};

void PutFooter(std::string& out, const Footer& footer, std::uint64_t offset);
// `bytes` are the last kFooterBytes of a file. Returns kCorruption, or kUnsupported for an intact
// footer with an unknown version or feature.
Result<Footer> ParseFooter(std::string_view bytes, std::uint64_t offset);

// The properties section, which a reader needs to locate and use the other sections.
struct Description {
  TableProperties properties;  // Without file_bytes.
  std::uint64_t creation = 0;  // Orders tables for a repair that has no manifest.
  std::uint32_t filter_probes = 0;
  Extent filter;
  Extent index;
  std::string sample{};       // Encoded (table_sample.h). An open table does not keep it.
  std::string disk_sample{};  // The same holds for this one.
  // For each of the blob uses, the referenced chunks (blob_census.h). An open table keeps only the
  // hash.
  std::vector<std::string> blob_ordinals{};
  std::uint64_t blob_ordinals_hash = 0;
  std::uint64_t all_expired_at = 0;  // See TableSample.

  void NoteBlobOrdinals(std::string_view ordinals) {
    blob_ordinals_hash = Mix64(blob_ordinals_hash, Hash64(ordinals));
  }
};

// For the manifest too. Returns false if the bytes are malformed.
std::string EncodeDenseProperties(const DenseProperties& dense);
bool ParseDenseProperties(std::string_view bytes, DenseProperties& dense);

void PutDescription(std::string& out, const Description& description);
// Of the blob ordinals, keeps only those for the file `ordinals_of`.
Result<Description> ParseDescription(std::string_view bytes, BlobFileId ordinals_of = {});

}  // namespace firn::table_format
