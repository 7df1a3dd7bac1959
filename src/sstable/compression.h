// SPDX-License-Identifier: Apache-2.0
//
// The codecs of blocks. A Compressor reuses one context for all blocks of a table and is not
// thread-safe. Decompress is thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// Stored in block trailers. Never change these values.
enum class Codec : std::uint8_t {
  kNone = 0,
  kLz4 = 1,
  kZstd = 2,
  // Placeholder for a block that was corrupt when its table was rewritten. Holds the reason, a zero
  // byte and optionally the original bytes. Decompressing it always fails.
  kLost = 3,
};

class Compressor {
 public:
  explicit Compressor(Compression compression);
  ~Compressor();
  Compressor(const Compressor&) = delete;
  Compressor& operator=(const Compressor&) = delete;

  Codec codec() const { return codec_; }
  // Compresses into `out` and returns the bytes used; 0 when they do not fit. Requires a codec
  // other than kNone.
  std::size_t Compress(std::string_view raw, std::span<char> out);

 private:
  struct Contexts;

  Codec codec_;
  std::unique_ptr<Contexts> contexts_;
};

// Returns kCorruption unless `stored` decompresses to exactly raw.size() bytes.
Result<void> Decompress(Codec codec, std::string_view stored, std::span<char> raw);
// Fills `start` with the first bytes of the block. Returns false if that fails, or if the codec
// cannot stop early.
bool DecompressStart(Codec codec, std::string_view stored, std::span<char> start);

}  // namespace firn
