// SPDX-License-Identifier: Apache-2.0
#include "rpc/wire_format.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/check.h"
#include "base/text/ascii.h"
#include "base/text/percent.h"

namespace firn::rpc {
namespace {

// Clients refuse trailers above 8 KiB.
constexpr std::size_t kStatusMessageBytesMax = 2'048;

unsigned char* Unsigned(char* bytes) { return reinterpret_cast<unsigned char*>(bytes); }
const unsigned char* Unsigned(const char* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}

}  // namespace

MessageEncoding ParseMessageEncoding(std::string_view name) {
  return name == "identity"  ? MessageEncoding::kIdentity
         : name == "gzip"    ? MessageEncoding::kGzip
         : name == "deflate" ? MessageEncoding::kDeflate
                             : MessageEncoding::kUnsupported;
}

std::string Gzip(std::string_view message) {
  constexpr int kGzipHeader = 16;
  constexpr int kMemoryLevel = 8;
  z_stream stream{};
  const int started = deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + kGzipHeader,
                                   kMemoryLevel, Z_DEFAULT_STRATEGY);
  FIRN_CHECK(started == Z_OK);
  std::string out(deflateBound(&stream, message.size()), '\0');
  stream.next_in = Unsigned(message.data());
  stream.avail_in = static_cast<uInt>(message.size());
  stream.next_out = Unsigned(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  const int finished = deflate(&stream, Z_FINISH);
  FIRN_CHECK(finished == Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

RpcStatus Inflate(std::string_view compressed, std::size_t bytes_max, std::string& out) {
  constexpr int kDetectHeader = 32;
  z_stream stream{};
  int result = inflateInit2(&stream, MAX_WBITS + kDetectHeader);
  stream.next_in = Unsigned(compressed.data());
  stream.avail_in = static_cast<uInt>(compressed.size());
  while (result == Z_OK && stream.total_out <= bytes_max) {
    out.resize(std::min(2 * (stream.total_out + compressed.size()), bytes_max) + 1);
    stream.next_out = Unsigned(out.data()) + stream.total_out;
    stream.avail_out = static_cast<uInt>(out.size() - stream.total_out);
    result = inflate(&stream, Z_NO_FLUSH);
  }
  out.resize(stream.total_out);
  const bool is_complete = result == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (out.size() > bytes_max) {
    return Refused(RpcCode::kResourceExhausted, CauseOf(Limit::kMessageSize),
                   "the request is larger than " + std::to_string(bytes_max) +
                       " bytes after decompression: send less");
  }
  return is_complete ? RpcStatus{}
                     : Refused(RpcCode::kInternal, Cause::kInvalidRequest,
                               "the request is not valid gzip or deflate");
}

std::optional<std::chrono::nanoseconds> ParseTimeout(std::string_view text) {
  using namespace std::chrono_literals;
  constexpr std::array<std::chrono::nanoseconds, 6> kUnits = {1h, 1min, 1s, 1ms, 1us, 1ns};
  std::uint32_t count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  if (error != std::errc() || end != &text.back()) {
    return std::nullopt;
  }
  const std::size_t unit = std::string_view("HMSmun").find(text.back());
  if (unit >= kUnits.size() || count > std::chrono::years(1) / kUnits[unit]) {
    return std::nullopt;
  }
  return count * kUnits[unit];
}

MetadataList EncodeTrailers(const RpcStatus& status) {
  MetadataList trailers = {{"grpc-status", std::to_string(static_cast<int>(status.code))}};
  if (!status.message.empty()) {
    trailers.emplace_back("grpc-message", text::PercentEncodeHeader(
                                              status.message.substr(0, kStatusMessageBytesMax)));
  }
  for (const auto& [name, value] : status.trailers) {
    trailers.emplace_back(name, name.ends_with("-bin") ? EncodeBinaryValue(value) : value);
  }
  return trailers;
}

}  // namespace firn::rpc
