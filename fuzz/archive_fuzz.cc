// SPDX-License-Identifier: Apache-2.0
//
// An archive's manifests and pieces. Each input is tried as a whole object, and as the content of a
// frame with a valid checksum. A manifest must be rejected or round-trip.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "archive/archive_manifest.h"
#include "archive/frames.h"
#include "archive/log_piece.h"
#include "base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const auto visit = [](const firn::ArchivedRecord& record) {
    FIRN_CHECK(record.first <= record.last && !record.operations.empty());
    return true;
  };
  for (const std::string& object : {std::string(input), firn::EncodeObject("frnarchm", input)}) {
    if (const auto manifest = firn::DecodeArchiveManifest(object)) {
      const std::string encoded = firn::Encode(*manifest);
      FIRN_CHECK(firn::Encode(firn::DecodeArchiveManifest(encoded).value()) == encoded);
    }
  }
  for (const std::string& object : {std::string(input), firn::EncodeObject("frnarchl", input)}) {
    firn::Decoder in(object);
    if (const auto header = firn::TakePieceHeader(in, 1)) {
      static_cast<void>(firn::VisitRecords(*header, in.rest(), visit));
    }
  }
  static_cast<void>(firn::VisitBlock(input, visit));
  return 0;
}
