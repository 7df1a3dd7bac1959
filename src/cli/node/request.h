// SPDX-License-Identifier: Apache-2.0
//
// Gives handlers type-checked and range-checked fields. A null field counts as missing. Every error
// is kInvalidArgument and names the field. Views are valid as long as the message. Thread-safe.
#pragma once

#include <cstdint>
#include <string_view>

#include "cli/node/json_message.h"
#include "firn/result.h"

namespace firn::node {

class Request {
 public:
  // `fields` is a message body or a nested object, and must outlive the request.
  explicit Request(const JsonValue& fields) : fields_(fields) {}

  bool Has(std::string_view name) const;
  // Returns a required field. `type` is "string", "integer", "boolean", "array" or "object".
  Result<const JsonValue*> Field(std::string_view name, std::string_view type) const;
  Result<const JsonValue*> Array(std::string_view name, std::string_view element_type) const;
  Result<std::string_view> Text(std::string_view name) const;
  // Returns the field "key", which must be 1 to kKeyBytesMax bytes long.
  Result<std::string_view> Key() const;
  Result<std::uint64_t> Integer(std::string_view name, std::int64_t min = 0,
                                std::int64_t max = INT64_MAX) const;

 private:
  const JsonValue& fields_;
};

}  // namespace firn::node
