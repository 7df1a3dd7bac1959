// SPDX-License-Identifier: Apache-2.0
//
// Wraps LZ4, Zstd and both kinds of pages. All fail rather than overrun the output buffer, which
// detects poorly compressible blocks early, and all validate untrusted input.
#include "sstable/compression.h"

#include <lz4.h>
#include <lz4hc.h>
#include <zdict.h>
#include <zstd.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "sstable/dense_page.h"
#include "sstable/packed_page.h"
#include "sstable/packing_memory.h"

namespace firn {

namespace {

constexpr int kLz4Acceleration = 1;
constexpr int kThoroughLz4Level = 4;
constexpr int kZstdLevel = 1;
constexpr int kThoroughZstdLevel = 6;
constexpr std::size_t kSampleBytesPerDictionaryByte = 16;
constexpr std::size_t kZstdPieceBytes = 1024;
constexpr std::size_t kZstdDictionaryBytesMax = std::size_t{64} << 10;
// Maximum length of the reason reported for a kLost block.
constexpr std::size_t kReasonBytesMax = 300;

struct FreeZstd {
  void operator()(ZSTD_CCtx* context) const { ZSTD_freeCCtx(context); }
  void operator()(ZSTD_DCtx* context) const { ZSTD_freeDCtx(context); }
  void operator()(ZSTD_CDict* dictionary) const { ZSTD_freeCDict(dictionary); }
  void operator()(ZSTD_DDict* dictionary) const { ZSTD_freeDDict(dictionary); }
};

struct PreparedZstd final : ZstdDictionary {
  std::string_view content() const override { return bytes; }
  std::size_t memory_bytes() const override {
    return bytes.size() + ZSTD_sizeof_CDict(encoding.get()) + ZSTD_sizeof_DDict(decoding.get());
  }

  std::string bytes;
  std::unique_ptr<ZSTD_CDict, FreeZstd> encoding;
  std::unique_ptr<ZSTD_DDict, FreeZstd> decoding;
};

Error DecompressionError(std::string_view codec, std::string_view why) {
  return {ErrorCode::kCorruption, std::string(codec).append(" decompression failed: ").append(why)};
}

std::size_t RunZstd(std::string_view stored, std::span<char> raw, const ZSTD_DDict* dictionary) {
  using Context = std::unique_ptr<ZSTD_DCtx, FreeZstd>;
  const auto run = [&](const Context& context) {
    return ZSTD_decompress_usingDDict(context.get(), raw.data(), raw.size(), stored.data(),
                                      stored.size(), dictionary);
  };
  // The application's thread-local destructors may read after that of the context has run.
  constinit thread_local bool is_thread_ending = false;
  struct Owner {
    Context context{ZSTD_createDCtx()};
    ~Owner() { is_thread_ending = true; }
  };
  if (is_thread_ending) {
    return run(Context(ZSTD_createDCtx()));
  }
  thread_local Owner owner;
  return run(owner.context);
}

Result<void> DecompressZstd(std::string_view stored, std::span<char> raw,
                            const ZstdDictionary* dictionary) {
  const std::size_t size =
      RunZstd(stored, raw,
              dictionary != nullptr ? static_cast<const PreparedZstd*>(dictionary)->decoding.get()
                                    : nullptr);
  if (ZSTD_isError(size) != 0) {
    return DecompressionError("zstd", ZSTD_getErrorName(size));
  }
  if (size != raw.size()) {
    return DecompressionError(
        "zstd", std::to_string(size) + ", expected " + std::to_string(raw.size()) + " bytes");
  }
  return {};
}

// A dictionary always shrinks the pieces it is made of, even random ones, so the test is on others.
bool HelpsBetweenPieces(const std::shared_ptr<const ZstdDictionary>& dictionary,
                        std::string_view sample, std::size_t stride) {
  Compressor compressor;
  std::string out(4 * kZstdPieceBytes, '\0');
  const auto stored_bytes = [&](const std::shared_ptr<const ZstdDictionary>& zstd) {
    std::size_t sum = 0;
    for (std::size_t at = 2 * kZstdPieceBytes; at < sample.size(); at += stride) {
      const std::string_view raw = sample.substr(at, out.size());
      const Recipe recipe = {.compression = Compression::kZstd, .is_thorough = true, .zstd = zstd};
      const std::size_t bytes = compressor.Compress(raw, out, recipe).bytes;
      sum += bytes > 0 ? bytes : raw.size();
    }
    return sum;
  };
  const std::size_t without = stored_bytes(nullptr);
  return stored_bytes(dictionary) < without - without / 20;
}

char* StateOf(std::unique_ptr<char[]>& state, int bytes) {
  if (state == nullptr) {
    state = std::make_unique_for_overwrite<char[]>(static_cast<std::size_t>(bytes));
  }
  return state.get();
}

}  // namespace

Codec QuickCodecOf(Compression compression) {
  return compression == Compression::kNone   ? Codec::kNone
         : compression == Compression::kZstd ? Codec::kZstd
                                             : Codec::kLz4;
}

std::shared_ptr<const ZstdDictionary> ZstdDictionary::Train(std::string_view bytes,
                                                            std::span<const std::size_t> sizes) {
  // Evenly spread pieces do as well as Zstd's search for the best, which takes 10 MB of memory.
  std::string pieces;
  const std::size_t stride = kZstdPieceBytes * std::max(kSampleBytesPerDictionaryByte,
                                                        bytes.size() / kZstdDictionaryBytesMax);
  for (std::size_t at = 0; at < bytes.size(); at += stride) {
    pieces.append(bytes.substr(at, kZstdPieceBytes));
  }
  auto trained = std::make_shared<PreparedZstd>();
  trained->bytes.resize(pieces.size());
  const std::size_t used = ZDICT_finalizeDictionary(
      trained->bytes.data(), trained->bytes.size(), pieces.data(), pieces.size(), bytes.data(),
      sizes.data(), static_cast<unsigned>(sizes.size()),
      {.compressionLevel = kThoroughZstdLevel, .notificationLevel = 0, .dictID = 0});
  if (ZDICT_isError(used) != 0) {
    return nullptr;
  }
  trained->bytes.resize(used);
  trained->encoding.reset(ZSTD_createCDict(trained->bytes.data(), used, kThoroughZstdLevel));
  return trained->encoding != nullptr && HelpsBetweenPieces(trained, bytes, stride) ? trained
                                                                                    : nullptr;
}

Result<std::unique_ptr<const ZstdDictionary>> ZstdDictionary::ForDecoding(
    std::string_view content) {
  auto prepared = std::make_unique<PreparedZstd>();
  prepared->decoding.reset(ZSTD_createDDict(content.data(), content.size()));
  if (prepared->decoding == nullptr) {
    return Error{ErrorCode::kCorruption, "malformed Zstd dictionary"};
  }
  return std::unique_ptr<const ZstdDictionary>(std::move(prepared));
}

struct Compressor::Contexts {
  std::unique_ptr<char[]> lz4;
  std::unique_ptr<char[]> thorough_lz4;
  std::unique_ptr<ZSTD_CCtx, FreeZstd> zstd;
  PageEncoder pages;
  PackingMemory* packing = nullptr;
  std::string rival;
};

Compressor::Compressor(PackingMemory* packing) : contexts_(std::make_unique<Contexts>()) {
  contexts_->packing = packing;
}

Compressor::~Compressor() = default;

Compressed Compressor::Compress(std::string_view raw, std::span<char> out, const Recipe& recipe) {
  FIRN_CHECK(recipe.compression != Compression::kNone);
  const Compressed first = CompressOnce(raw, out, recipe);
  // A dense page keeps its keys as they are and doubles random bytes, and Zstd's higher levels take
  // matches that do not pay in text like Base64. So a poor result has to stand against the quick
  // codec.
  const bool is_page = recipe.phrases != nullptr || recipe.may_pack;
  const bool has_rival =
      is_page || (recipe.is_thorough && recipe.compression == Compression::kZstd);
  if (!has_rival || (first.bytes > 0 && first.bytes <= raw.size() / 3)) {
    return first;
  }
  // A page is quicker to read, so LZ4 must be clearly smaller.
  std::string& rival = contexts_->rival;
  rival.resize(first.bytes == 0 ? out.size() : first.bytes - (is_page ? first.bytes / 8 : 1));
  const Compressed quick = CompressOnce(raw, rival, {.compression = recipe.compression});
  rival.copy(out.data(), quick.bytes);
  return quick.bytes > 0 ? quick : first;
}

Compressed Compressor::CompressOnce(std::string_view raw, std::span<char> out,
                                    const Recipe& recipe) {
  const Compressed result =
      recipe.phrases != nullptr || recipe.may_pack ? EncodePage(raw, out, recipe)
      : recipe.compression == Compression::kZstd   ? CompressZstd(raw, out, recipe)
                                                   : CompressLz4(raw, out, recipe.is_thorough);
  return result.bytes > 0 ? result : Compressed{};
}

// A file has phrases if they suit most of it. It may still hold an index beside its documents.
Compressed Compressor::EncodePage(std::string_view raw, std::span<char> out, const Recipe& recipe) {
  const std::size_t dense =
      recipe.phrases != nullptr ? contexts_->pages.Encode(raw, *recipe.phrases, out) : 0;
  if (recipe.may_pack) {
    const Block block = Block::ParseKeys(raw).value();
    if (HasSmallRecords(block) && 2 * block.keys().size() > dense) {
      const PackingMemory::Reservation memory(contexts_->packing);
      if (const std::size_t packed =
              EncodePackedPage(block, dense > 0 ? out.first(dense - dense / 8) : out)) {
        return {Codec::kPackedPage, packed};
      }
    }
  }
  return {Codec::kDensePage, dense};
}

Compressed Compressor::CompressLz4(std::string_view raw, std::span<char> out, bool is_thorough) {
  const auto bytes = static_cast<int>(raw.size());
  const auto room = static_cast<int>(out.size());
  const int used =
      is_thorough
          ? LZ4_compress_HC_extStateHC(StateOf(contexts_->thorough_lz4, LZ4_sizeofStateHC()),
                                       raw.data(), out.data(), bytes, room, kThoroughLz4Level)
          : LZ4_compress_fast_extState(StateOf(contexts_->lz4, LZ4_sizeofState()), raw.data(),
                                       out.data(), bytes, room, kLz4Acceleration);
  return {Codec::kLz4, static_cast<std::size_t>(used)};
}

Compressed Compressor::CompressZstd(std::string_view raw, std::span<char> out,
                                    const Recipe& recipe) {
  if (contexts_->zstd == nullptr) {
    contexts_->zstd.reset(ZSTD_createCCtx());
  }
  ZSTD_CCtx* const context = contexts_->zstd.get();
  const std::size_t used =
      recipe.zstd != nullptr
          ? ZSTD_compress_usingCDict(context, out.data(), out.size(), raw.data(), raw.size(),
                                     static_cast<const PreparedZstd&>(*recipe.zstd).encoding.get())
          : ZSTD_compressCCtx(context, out.data(), out.size(), raw.data(), raw.size(),
                              recipe.is_thorough ? kThoroughZstdLevel : kZstdLevel);
  return {recipe.zstd != nullptr ? Codec::kZstdWithDictionary : Codec::kZstd,
          ZSTD_isError(used) != 0 ? 0 : used};
}

bool DecompressStart(Codec codec, std::string_view stored, std::span<char> start) {
  const auto bytes = static_cast<int>(start.size());
  return codec == Codec::kLz4 &&
         LZ4_decompress_safe_partial(stored.data(), start.data(), static_cast<int>(stored.size()),
                                     bytes, bytes) == bytes;
}

Result<void> Decompress(Codec codec, std::string_view stored, std::span<char> raw,
                        DecodingDictionary dictionary) {
  if ((codec == Codec::kDensePage && dictionary.phrases == nullptr) ||
      (codec == Codec::kZstdWithDictionary && dictionary.zstd == nullptr)) {
    return Error{ErrorCode::kCorruption, "block needs a dictionary that its file lacks"};
  }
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
    case Codec::kZstd: return DecompressZstd(stored, raw, nullptr);
    case Codec::kZstdWithDictionary: return DecompressZstd(stored, raw, dictionary.zstd);
    case Codec::kDensePage: {
      FIRN_TRY_ASSIGN(const Block page, ParseDensePage(stored, raw.size()));
      return ExpandPage(page, *dictionary.phrases, raw);
    }
    case Codec::kPackedPage: return ExpandPackedPage(stored, raw);
    case Codec::kLost:
      return Error{ErrorCode::kCorruption,
                   Printable(stored.substr(0, stored.find('\0')), kReasonBytesMax)};
  }
  return Error{ErrorCode::kUnsupported, "block has codec " +
                                            std::to_string(static_cast<int>(codec)) +
                                            ", this version supports 0 to 6"};
}

}  // namespace firn
