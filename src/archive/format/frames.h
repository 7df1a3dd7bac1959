// SPDX-License-Identifier: Apache-2.0
//
// The checksummed, compressed frames of which the archive's objects and local files consist
// (docs/internals/format/archive.md). The decoders are safe on arbitrary input; their errors give
// the cause, but not the object.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "firn/result.h"
#include "format/mapped_allocator.h"

namespace firn {

inline constexpr std::uint64_t kArchiveVersion = 2;

struct DecodedObject {
  std::uint64_t version = 0;
  std::string content;
};

// Returns the start of an object. `magic` has 8 bytes, and identifies the kind of object.
std::string BeginObject(std::string_view magic, std::uint64_t version = kArchiveVersion);
// Reuses the memory of `content`, so that at most two copies exist at a time.
MappedString EncodeFrame(MappedString content);
void PutFrame(std::string& out, std::string_view content);

// Consumes what BeginObject wrote, and returns the version. kUnsupported for a later one.
Result<std::uint64_t> TakeMagic(Decoder& in, std::string_view magic);
Result<std::string> TakeFrame(Decoder& in);
// Checks exactly one frame, without decoding it.
bool IsFrameIntact(std::string_view frame);

// These functions handle objects that consist of one frame.
std::string EncodeObject(std::string_view magic, std::string_view content);
Result<DecodedObject> DecodeObject(std::string_view magic, std::string_view bytes);

// kCorruption unless `in` has been decoded without error, and to its end.
Result<void> RequireDecoded(const Decoder& in);

// Pads with zeros to 12 digits, so that names sort like their numbers.
std::string SortableNumber(std::uint64_t number);
// Parses the digits that follow `prefix`. Returns 0 if there are none.
std::uint64_t NumberAfter(std::string_view prefix, std::string_view name);

}  // namespace firn
