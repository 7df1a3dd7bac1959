// SPDX-License-Identifier: Apache-2.0
#include "format/keyspace_row.h"

#include "base/coding.h"
#include "base/printable.h"

namespace firn {
namespace {

enum class KeyspaceField : std::uint8_t { kExpireAfter = 1, kCompression = 2 };

}  // namespace

std::string Encode(const KeyspaceRow& row) {
  std::string value;
  PutVarint(value, row.number);
  if (row.expire_after_ms > 0) {
    value.push_back(static_cast<char>(KeyspaceField::kExpireAfter));
    PutVarint(value, static_cast<std::uint64_t>(row.expire_after_ms));
  }
  if (row.compression) {
    value.push_back(static_cast<char>(KeyspaceField::kCompression));
    PutVarint(value, static_cast<std::uint64_t>(*row.compression));
  }
  return value;
}

Result<std::optional<KeyspaceRow>> DecodeKeyspaceRow(std::string_view name,
                                                     std::optional<std::string_view> stored) {
  if (!stored) {
    return std::optional<KeyspaceRow>();
  }
  const auto malformed = [name] {
    return Error{ErrorCode::kCorruption,
                 "keyspace \"" + Printable(name, 64) + "\": malformed metadata"};
  };
  Decoder in(*stored);
  const std::uint64_t number = in.Varint();
  if (!in.ok() || number == 0 || number >= kChangesNumber) {
    return malformed();
  }
  KeyspaceRow row{.number = static_cast<std::uint32_t>(number)};
  while (!in.done()) {
    const auto field = static_cast<KeyspaceField>(in.Little<std::uint8_t>());
    const std::uint64_t value = in.Varint();
    if (!in.ok()) {
      return malformed();
    }
    if (field == KeyspaceField::kExpireAfter) {
      row.expire_after_ms = static_cast<std::int64_t>(value);
    } else if (field == KeyspaceField::kCompression &&
               value <= static_cast<std::uint64_t>(Compression::kDense)) {
      row.compression = static_cast<Compression>(value);
    } else {
      return Error{ErrorCode::kUnsupported,
                   "keyspace \"" + Printable(name, 64) + "\": needs a newer version"};
    }
  }
  return std::optional(row);
}

}  // namespace firn
