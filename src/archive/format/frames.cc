// SPDX-License-Identifier: Apache-2.0
#include "archive/format/frames.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/hash.h"
#include "sstable/compression.h"

namespace firn {
namespace {

constexpr std::size_t kSortableDigits = 12;
constexpr std::uint64_t kLz4RatioMax = 256;

}  // namespace

std::string BeginObject(std::string_view magic, std::uint64_t version) {
  std::string out(magic);
  PutVarint(out, version);
  PutLittle(out, static_cast<std::uint32_t>(Hash64(out)));
  return out;
}

MappedString EncodeFrame(MappedString content) {
  const std::size_t room = content.size() - content.size() / 8;
  MappedString::allocator_type allocator;
  char* const packed = allocator.allocate(room);  // A string would touch all its pages.
  const std::size_t bytes =
      Compressor().Compress(content, {packed, room}, {Compression::kLz4}).bytes;
  std::string head;
  PutLittle(head, bytes > 0 ? Codec::kLz4 : Codec::kNone);
  PutVarint(head, content.size());
  if (bytes > 0) {
    content.assign(packed, bytes);
  }
  allocator.deallocate(packed, room);
  PutVarint(head, content.size());
  char checksum[sizeof(std::uint64_t)];
  MappedString frame;
  frame.reserve(head.size() + content.size() + sizeof checksum);
  frame.append(head).append(content);
  StoreLittle(checksum, Hash64(frame));
  frame.append(checksum, sizeof checksum);
  return frame;
}

void PutFrame(std::string& out, std::string_view content) {
  out += EncodeFrame(MappedString(content));
}

bool IsFrameIntact(std::string_view frame) {
  Decoder in(frame);
  const std::string_view checked =
      in.Bytes(frame.size() - std::min(frame.size(), sizeof(std::uint64_t)));
  return in.Little<std::uint64_t>() == Hash64(checked) && in.ok();
}

Result<std::uint64_t> TakeMagic(Decoder& in, std::string_view magic) {
  const std::string_view all = in.rest();
  if (all.starts_with(kEncryptedMagic)) {
    return Error{ErrorCode::kInvalidArgument, std::string(kKeyIsNeeded)};
  }
  const bool has_magic = in.Bytes(magic.size()) == magic;
  const std::uint64_t version = in.Varint();
  const auto checksum =
      static_cast<std::uint32_t>(Hash64(all.substr(0, all.size() - in.rest().size())));
  if (in.Little<std::uint32_t>() != checksum || !in.ok() || !has_magic) {
    return Error{ErrorCode::kCorruption, "damaged start, expected " + std::string(magic)};
  }
  if (version == 0 || version > kArchiveVersion) {
    return Error{ErrorCode::kUnsupported, "archive format " + std::to_string(version) +
                                              ", but this release reads only formats 1 to " +
                                              std::to_string(kArchiveVersion)};
  }
  return version;
}

Result<std::string> TakeFrame(Decoder& in) {
  const std::string_view all = in.rest();
  const auto codec = static_cast<Codec>(in.Little<std::uint8_t>());
  const std::uint64_t bytes = in.Varint();
  const std::string_view stored = in.String();
  const std::string_view checked = all.substr(0, all.size() - in.rest().size());
  const auto checksum = in.Little<std::uint64_t>();
  if (!in.ok()) {
    return Error{ErrorCode::kCorruption, "truncated"};
  }
  if (checksum != Hash64(checked)) {
    return Error{ErrorCode::kCorruption, "checksum mismatch"};
  }
  if (codec == Codec::kNone) {
    return std::string(stored);
  }
  if (codec != Codec::kLz4 || bytes > stored.size() * kLz4RatioMax) {
    return Error{ErrorCode::kCorruption, "invalid compression"};
  }
  std::string content(bytes, '\0');
  FIRN_TRY(Decompress(codec, stored, content));
  return content;
}

std::string EncodeObject(std::string_view magic, std::string_view content) {
  std::string out = BeginObject(magic);
  PutFrame(out, content);
  return out;
}

Result<DecodedObject> DecodeObject(std::string_view magic, std::string_view bytes) {
  Decoder in(bytes);
  FIRN_TRY_ASSIGN(const std::uint64_t version, TakeMagic(in, magic));
  FIRN_TRY_ASSIGN(std::string content, TakeFrame(in));
  FIRN_TRY(RequireDecoded(in));
  return DecodedObject{version, std::move(content)};
}

Result<void> RequireDecoded(const Decoder& in) {
  return in.ok() && in.done() ? Result<void>() : Error{ErrorCode::kCorruption, "invalid fields"};
}

std::string SortableNumber(std::uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(kSortableDigits - std::min(kSortableDigits, digits.size()), '0') + digits;
}

std::uint64_t NumberAfter(std::string_view prefix, std::string_view name) {
  std::uint64_t number = 0;
  if (name.starts_with(prefix)) {
    std::from_chars(name.data() + prefix.size(), name.data() + name.size(), number);
  }
  return number;
}

}  // namespace firn
