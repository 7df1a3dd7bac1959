// SPDX-License-Identifier: Apache-2.0
//
// Wraps LZ4 and Zstd. Both fail rather than overrun the output buffer, which detects poorly
// compressible blocks early, and both validate untrusted input.
#include "sstable/compression.h"

#include <lz4.h>
#include <zstd.h>

#include <string>

#include "base/check.h"
#include "base/printable.h"

namespace firn {

namespace {

constexpr int kLz4Acceleration = 1;
constexpr int kZstdLevel = 1;
// Maximum length of the reason reported for a kLost block.
constexpr std::size_t kReasonBytesMax = 300;

struct FreeZstd {
  void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
};

Error DecompressionError(std::string_view codec, std::string_view why) {
  return {ErrorCode::kCorruption, std::string(codec).append(" decompression failed: ").append(why)};
}

std::size_t DecompressZstd(std::string_view stored, std::span<char> raw) {
  // The application's thread-local destructors may read after that of the context has run.
  constinit thread_local bool is_thread_ending = false;
  struct Owner {
    std::unique_ptr<ZSTD_DCtx, FreeZstd> context{ZSTD_createDCtx()};
    ~Owner() { is_thread_ending = true; }
  };
  if (is_thread_ending) {
    return ZSTD_decompress(raw.data(), raw.size(), stored.data(), stored.size());
  }
  thread_local Owner owner;
  return ZSTD_decompressDCtx(owner.context.get(), raw.data(), raw.size(), stored.data(),
                             stored.size());
}

}  // namespace

struct Compressor::Contexts {
  std::unique_ptr<char[]> lz4;
  std::unique_ptr<ZSTD_CCtx, FreeZstd> zstd;
};

Compressor::Compressor(Compression compression)
    : codec_(compression == Compression::kNone  ? Codec::kNone
             : compression == Compression::kLz4 ? Codec::kLz4
                                                : Codec::kZstd),
      contexts_(std::make_unique<Contexts>()) {
  if (codec_ == Codec::kLz4) {
    contexts_->lz4 =
        std::make_unique_for_overwrite<char[]>(static_cast<std::size_t>(LZ4_sizeofState()));
  } else if (codec_ == Codec::kZstd) {
    contexts_->zstd.reset(ZSTD_createCCtx());
  }
}

Compressor::~Compressor() = default;

std::size_t Compressor::Compress(std::string_view raw, std::span<char> out) {
  FIRN_CHECK(codec_ != Codec::kNone);
  if (codec_ == Codec::kLz4) {
    return static_cast<std::size_t>(LZ4_compress_fast_extState(
        contexts_->lz4.get(), raw.data(), out.data(), static_cast<int>(raw.size()),
        static_cast<int>(out.size()), kLz4Acceleration));
  }
  const std::size_t used = ZSTD_compressCCtx(contexts_->zstd.get(), out.data(), out.size(),
                                             raw.data(), raw.size(), kZstdLevel);
  return ZSTD_isError(used) != 0 ? 0 : used;
}

bool DecompressStart(Codec codec, std::string_view stored, std::span<char> start) {
  const auto bytes = static_cast<int>(start.size());
  return codec == Codec::kLz4 &&
         LZ4_decompress_safe_partial(stored.data(), start.data(), static_cast<int>(stored.size()),
                                     bytes, bytes) == bytes;
}

Result<void> Decompress(Codec codec, std::string_view stored, std::span<char> raw) {
  switch (codec) {
    case Codec::kNone:
      return Error{ErrorCode::kCorruption, "uncompressed block has the wrong size"};
    case Codec::kLz4: {
      const int size = LZ4_decompress_safe(
          stored.data(), raw.data(), static_cast<int>(stored.size()), static_cast<int>(raw.size()));
      if (size < 0 || static_cast<std::size_t>(size) != raw.size()) {
        return DecompressionError("lz4", "got " + std::to_string(size) + ", expected " +
                                             std::to_string(raw.size()) + " bytes");
      }
      return {};
    }
    case Codec::kZstd: {
      const std::size_t size = DecompressZstd(stored, raw);
      if (ZSTD_isError(size) != 0) {
        return DecompressionError("zstd", ZSTD_getErrorName(size));
      }
      if (size != raw.size()) {
        return DecompressionError(
            "zstd", std::to_string(size) + ", expected " + std::to_string(raw.size()) + " bytes");
      }
      return {};
    }
    case Codec::kLost:
      return Error{ErrorCode::kCorruption,
                   Printable(stored.substr(0, stored.find('\0')), kReasonBytesMax)};
  }
  return Error{ErrorCode::kUnsupported, "block has codec " +
                                            std::to_string(static_cast<int>(codec)) +
                                            ", this version supports 0 to 3"};
}

}  // namespace firn
