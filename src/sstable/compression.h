// SPDX-License-Identifier: Apache-2.0
//
// The codecs of blocks. A Compressor reuses its contexts for all blocks of a table and is not
// thread-safe. Everything else is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "firn/options.h"
#include "firn/result.h"

namespace firn {

class PackingMemory;

class PhraseParser;
class PhraseTable;

// Stored in block trailers. Never change these values.
enum class Codec : std::uint8_t {
  kNone = 0,
  kLz4 = 1,
  kZstd = 2,
  // Placeholder for a block that was corrupt when its table was rewritten. Holds the reason, a zero
  // byte and optionally the original bytes. Decompressing it always fails.
  kLost = 3,
  // These two need the file's dictionary.
  kDensePage = 4,
  kZstdWithDictionary = 5,
  kPackedPage = 6,
};

// A page can be searched as it is stored.
inline bool IsPage(Codec codec) {
  return codec == Codec::kDensePage || codec == Codec::kPackedPage;
}

inline bool NeedsDictionary(Codec codec) {
  return codec == Codec::kDensePage || codec == Codec::kZstdWithDictionary;
}

// The codec that a flush uses.
Codec QuickCodecOf(Compression compression);

// A Zstd dictionary, prepared for one direction.
class ZstdDictionary {
 public:
  // Returns null if the samples, which follow each other in `bytes`, yield no useful dictionary.
  static std::shared_ptr<const ZstdDictionary> Train(std::string_view bytes,
                                                     std::span<const std::size_t> sizes);
  // Fails with kCorruption.
  static Result<std::unique_ptr<const ZstdDictionary>> ForDecoding(std::string_view content);
  virtual ~ZstdDictionary() = default;

  // Empty if it is for decoding.
  virtual std::string_view content() const = 0;
  virtual std::size_t memory_bytes() const = 0;
};

// How to compress a block.
struct Recipe {
  Compression compression = Compression::kLz4;  // Not kNone.
  // Spends several times the CPU on a smaller result, with a dictionary if there is one.
  bool is_thorough = false;
  std::shared_ptr<const PhraseParser> phrases{};  // The input is then as for PageEncoder.
  std::shared_ptr<const ZstdDictionary> zstd{};
  bool may_pack = false;  // Small records may become a packed page. The input is then a block.
};

struct Compressed {
  Codec codec = Codec::kNone;  // kNone if the result does not fit.
  std::size_t bytes = 0;
};

class Compressor {
 public:
  // `packing` may be null, and must otherwise outlive the compressor.
  explicit Compressor(PackingMemory* packing = nullptr);
  ~Compressor();
  Compressor(const Compressor&) = delete;
  Compressor& operator=(const Compressor&) = delete;

  Compressed Compress(std::string_view raw, std::span<char> out, const Recipe& recipe);

 private:
  struct Contexts;

  Compressed CompressOnce(std::string_view raw, std::span<char> out, const Recipe& recipe);
  Compressed EncodePage(std::string_view raw, std::span<char> out, const Recipe& recipe);
  Compressed CompressLz4(std::string_view raw, std::span<char> out, bool is_thorough);
  Compressed CompressZstd(std::string_view raw, std::span<char> out, const Recipe& recipe);

  const std::unique_ptr<Contexts> contexts_;
};

// A file has at most one of them.
struct DecodingDictionary {
  const PhraseTable* phrases = nullptr;
  const ZstdDictionary* zstd = nullptr;
};

// Returns kCorruption unless `stored` decompresses to exactly raw.size() bytes. A page must
// be followed by kPageSlackBytes.
Result<void> Decompress(Codec codec, std::string_view stored, std::span<char> raw,
                        DecodingDictionary dictionary = {});
// Fills `start` with the first bytes of the block. Returns false if that fails, or if the codec
// cannot stop early.
bool DecompressStart(Codec codec, std::string_view stored, std::span<char> start);

}  // namespace firn
