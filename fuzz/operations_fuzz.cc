// SPDX-License-Identifier: Apache-2.0
//
// Batch operations that decode must re-encode to at most their original size.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "wal/operations.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  std::string again;
  const auto visited =
      firn::VisitOperations(bytes, [&again](const firn::BatchOperation& operation) {
        if (operation.kind == firn::Kind::kRangeDelete) {
          const firn::RangeTombstone range = operation.Tombstone({});
          firn::EncodeRangeDelete(again, range.lower, range.upper);
        } else if (operation.kind != firn::Kind::kDelete) {
          firn::EncodePut(again, operation.key, operation.value, operation.kind);
        } else {
          firn::EncodeDelete(again, operation.key);
        }
        return firn::Result<void>();
      });
  if (visited) {
    // The bytes may differ, because the input can contain overlong varints.
    FIRN_CHECK(again.size() <= bytes.size(), again.size(), bytes.size());
  }
  return 0;
}
