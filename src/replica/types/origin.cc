// SPDX-License-Identifier: Apache-2.0
#include "replica/types/origin.h"

#include "base/coding.h"
#include "wal/operations.h"

namespace firn {

std::string EncodeOrigin(std::uint64_t cluster) {
  std::string value;
  PutLittle(value, cluster);
  std::string operations;
  EncodePut(operations, kOriginKey, value);
  return operations;
}

std::uint64_t DecodeOrigin(std::string_view value) {
  Decoder in(value);
  const auto cluster = in.Little<std::uint64_t>();
  return in.ok() ? cluster : 0;
}

}  // namespace firn
