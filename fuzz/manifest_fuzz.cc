// SPDX-License-Identifier: Apache-2.0
//
// Manifests, version edits and SUPER slots. An edit must be rejected or round-trip. Each input is
// tried as a bare edit, in a frame with valid checksums, and as a whole file.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "db/version/version.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const auto edit = firn::DecodeVersionEdit(input)) {
    const std::string encoded = firn::Encode(*edit);
    const auto again = firn::DecodeVersionEdit(encoded);
    FIRN_CHECK(again.has_value() && firn::Encode(*again) == encoded);
    static_cast<void>(firn::Version().Apply(*edit, nullptr));
  }
  std::string file = firn::EncodeManifestHeader({1});
  const std::size_t header_bytes = file.size();
  file += firn::EncodeManifestFrame({1}, header_bytes, input);
  if (const auto content = firn::ParseManifest(file, {1})) {
    FIRN_CHECK(input.empty() || content->valid_bytes == file.size(), content->valid_bytes);
  }
  static_cast<void>(firn::ParseManifest(input, {1}));
  for (const std::size_t slot_index : {std::size_t{0}, std::size_t{1}}) {
    static_cast<void>(firn::DecodeSuperSlot(input, slot_index));
  }
  return 0;
}
