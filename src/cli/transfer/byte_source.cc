// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/byte_source.h"

#define ZLIB_CONST
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/transfer/record.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kMagicBytes = 16;

class Filter {
 public:
  explicit Filter(ByteSource source) : source_(std::move(source)) {}
  Filter(const Filter&) = delete;
  Filter& operator=(const Filter&) = delete;
  virtual ~Filter() = default;

  Result<std::size_t> Read(std::span<char> out) {
    while (!error_) {
      std::span<char> rest = out;
      if (has_ended_) {
        Finish(rest);
        return out.size() - rest.size();
      }
      const std::size_t unread = unread_.size();
      if (const Result<void> stepped = Step(unread_, rest); !stepped) {
        error_ = stepped.error();
      }
      if (rest.size() < out.size()) {
        return out.size() - rest.size();
      }
      if (error_ || unread_.size() < unread) {
        continue;
      }
      std::memmove(buffer_.data(), unread_.data(), unread);
      FIRN_TRY_ASSIGN(const std::size_t count, source_(std::span(buffer_).subspan(unread)));
      unread_ = {buffer_.data(), unread + count};
      has_ended_ = count == 0;
      if (has_ended_ && (unread > 0 || is_within_frame_)) {
        error_ = BadInput("the file is truncated");
      }
    }
    return *error_;
  }

 protected:
  // Converts what it can, and advances both arguments.
  virtual Result<void> Step(std::string_view& in, std::span<char>& out) = 0;
  // Writes what the filter has held back, and advances `out`.
  virtual void Finish(std::span<char>& /*out*/) {}
  void SetWithinFrame(bool is_within) { is_within_frame_ = is_within; }

 private:
  ByteSource source_;
  std::string buffer_ = std::string(std::size_t{64} << 10, '\0');
  std::string_view unread_ = std::string_view(buffer_).substr(0, 0);
  bool is_within_frame_ = false;
  bool has_ended_ = false;
  std::optional<Error> error_;
};

class GzipFilter final : public Filter {
 public:
  explicit GzipFilter(ByteSource source) : Filter(std::move(source)) {
    constexpr int kGzipHeader = 16;
    FIRN_CHECK(inflateInit2(&stream_, MAX_WBITS + kGzipHeader) == Z_OK);
  }
  ~GzipFilter() override { inflateEnd(&stream_); }

 private:
  Result<void> Step(std::string_view& in, std::span<char>& out) override {
    stream_.next_in = reinterpret_cast<const Bytef*>(in.data());
    stream_.avail_in = static_cast<uInt>(in.size());
    stream_.next_out = reinterpret_cast<Bytef*>(out.data());
    stream_.avail_out = static_cast<uInt>(out.size());
    const int status = inflate(&stream_, Z_NO_FLUSH);
    in.remove_prefix(in.size() - stream_.avail_in);
    out = out.last(stream_.avail_out);
    if (status == Z_STREAM_END) {
      inflateReset(&stream_);  // Another member may follow.
    } else if (status != Z_OK && status != Z_BUF_ERROR) {
      return BadInput(std::string("damaged gzip data: ") +
                      (stream_.msg != nullptr ? stream_.msg : zError(status)));
    }
    SetWithinFrame(stream_.total_in > 0);
    return {};
  }

  z_stream stream_{};
};

class ZstdFilter final : public Filter {
 public:
  ZstdFilter(ByteSource source, std::size_t memory_bytes) : Filter(std::move(source)) {
    constexpr int kDefaultWindowLog = 27;
    const int window_log =
        std::clamp(static_cast<int>(std::bit_width(memory_bytes / 2)), kDefaultWindowLog,
                   ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound);
    ZSTD_DCtx_setParameter(stream_, ZSTD_d_windowLogMax, window_log);
  }
  ~ZstdFilter() override { ZSTD_freeDStream(stream_); }

 private:
  Result<void> Step(std::string_view& in, std::span<char>& out) override {
    ZSTD_inBuffer from{in.data(), in.size(), 0};
    ZSTD_outBuffer to{out.data(), out.size(), 0};
    const std::size_t status = ZSTD_decompressStream(stream_, &to, &from);
    if (ZSTD_getErrorCode(status) == ZSTD_error_frameParameter_windowTooLarge) {
      return BadInput(
          "the zstd data has a long window, which needs up to 2 GiB to decompress: add --memory "
          "2GiB");
    }
    if (ZSTD_isError(status) != 0) {
      return BadInput(std::string("cannot decompress zstd data: ") + ZSTD_getErrorName(status));
    }
    if (from.pos + to.pos > 0) {
      SetWithinFrame(status != 0);
    }
    in.remove_prefix(from.pos);
    out = out.subspan(to.pos);
    return {};
  }

  ZSTD_DStream* const stream_ = ZSTD_createDStream();
};

class EncodingFilter final : public Filter {
 public:
  EncodingFilter(ByteSource source, TextDecoder decoder, std::string encoding)
      : Filter(std::move(source)), decoder_(std::move(decoder)), encoding_(std::move(encoding)) {}

 private:
  Result<void> Step(std::string_view& in, std::span<char>& out) override {
    if (!decoder_.Convert(in, out)) {
      return BadInput("the text is not valid " + encoding_ + ": check --encoding");
    }
    return {};
  }

  void Finish(std::span<char>& out) override { decoder_.Flush(out); }

  TextDecoder decoder_;
  const std::string encoding_;
};

ByteSource SourceOf(std::shared_ptr<Filter> filter) {
  return [filter = std::move(filter)](std::span<char> out) { return filter->Read(out); };
}

Result<std::string> ReadMagic(ByteSource& source) {
  std::string magic(kMagicBytes, '\0');
  std::size_t length = 0;
  for (std::size_t count = 1; count > 0 && length < magic.size(); length += count) {
    FIRN_TRY_ASSIGN(count, source(std::span(magic).subspan(length)));
  }
  magic.resize(length);
  return magic;
}

// Puts back what ReadMagic took, less its first `skipped` bytes. A terminal reports its end only
// once, so a source that has ended is not read again.
ByteSource AfterMagic(const std::string& magic, std::size_t skipped, ByteSource source) {
  return [start = magic.substr(skipped), has_ended = magic.size() < kMagicBytes,
          source = std::move(source)](std::span<char> out) mutable -> Result<std::size_t> {
    if (start.empty() && !has_ended) {
      return source(out);
    }
    const std::size_t count = start.copy(out.data(), out.size());
    start.erase(0, count);
    return count;
  };
}

struct Magic {
  std::string_view bytes;
  const char* meaning;
};

constexpr Magic kForeignFormats[] = {
    {"PK\x03\x04", "a zip archive or a spreadsheet (.xlsx, .ods): unpack it, or save it as CSV"},
    {"\xd0\xcf\x11\xe0", "an Excel workbook (.xls): save it as CSV"},
    {"\xfd\x37zXZ", "compressed with xz, but a load reads only gzip and zstd: decompress it"},
    {"BZh91AY&SY", "compressed with bzip2, but a load reads only gzip and zstd: decompress it"},
    {"\x04\x22\x4d\x18", "compressed with lz4, but a load reads only gzip and zstd: decompress it"},
    {"PAR1\x15", "a Parquet file: export it as CSV or JSON Lines"},
    {"FIRNBACK", "a backup: use 'firn restore'"},
    {"SQLite format 3", "an SQLite database: export a table as CSV or JSON"},
};

const Magic* FindMagic(std::span<const Magic> known, std::string_view start) {
  const auto found = std::ranges::find_if(
      known, [start](const Magic& magic) { return start.starts_with(magic.bytes); });
  return found == known.end() ? nullptr : &*found;
}

}  // namespace

Result<ByteSource> Decompressed(ByteSource source, std::size_t memory_bytes) {
  FIRN_TRY_ASSIGN(const std::string magic, ReadMagic(source));
  source = AfterMagic(magic, 0, std::move(source));
  if (magic.starts_with("\x1f\x8b")) {
    return SourceOf(std::make_shared<GzipFilter>(std::move(source)));
  }
  if (magic.starts_with("\x28\xb5\x2f\xfd") || magic.starts_with("\x50\x2a\x4d\x18")) {
    return SourceOf(std::make_shared<ZstdFilter>(std::move(source), memory_bytes));
  }
  if (const Magic* foreign = FindMagic(kForeignFormats, magic)) {
    return BadInput(std::string("this is ") + foreign->meaning);
  }
  return source;
}

Result<ByteSource> AsUtf8(ByteSource source, const std::string& encoding) {
  FIRN_TRY_ASSIGN(const std::string magic, ReadMagic(source));
  const ByteOrderMark mark = ByteOrderMarkOf(magic);
  source = AfterMagic(magic, mark.bytes.size(), std::move(source));
  const std::string from = mark.bytes.empty() ? encoding : mark.encoding;
  if (from.empty()) {
    return source;
  }
  std::optional<TextDecoder> decoder = TextDecoder::Open(from);
  if (!decoder) {
    return BadInput("unknown encoding " + Quoted(from) +
                    ": use a name such as windows-1252, iso-8859-2, cp932 or gb18030");
  }
  return SourceOf(std::make_shared<EncodingFilter>(std::move(source), *std::move(decoder), from));
}

}  // namespace firn::transfer
