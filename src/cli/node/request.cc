// SPDX-License-Identifier: Apache-2.0
#include "cli/node/request.h"

#include <string>

#include "base/check.h"
#include "cli/node/json_message.h"
#include "firn/limits.h"

namespace firn::node {

namespace {

Error Malformed(std::string_view field, const std::string& why) {
  return {ErrorCode::kInvalidArgument, "field " + std::string(field) + " " + why};
}

Error WrongType(std::string_view field, const JsonValue& value, std::string_view expected) {
  return Malformed(
      field, std::string("has type ") + TypeName(value) + ", expected " + std::string(expected));
}

}  // namespace

bool Request::Has(std::string_view name) const {
  const auto field = fields_.find(name);
  return field != fields_.end() && !field->is_null();
}

Result<const JsonValue*> Request::Field(std::string_view name, std::string_view type) const {
  if (!Has(name)) {
    return Malformed(name, "is missing");
  }
  const JsonValue& value = *fields_.find(name);
  if (TypeName(value) != type) {
    return WrongType(name, value, type);
  }
  return &value;
}

Result<const JsonValue*> Request::Array(std::string_view name,
                                        std::string_view element_type) const {
  FIRN_TRY_ASSIGN(const JsonValue* array, Field(name, "array"));
  for (const JsonValue& element : *array) {
    if (TypeName(element) != element_type) {
      return WrongType(std::string(name) + " element", element, element_type);
    }
  }
  return array;
}

Result<std::string_view> Request::Text(std::string_view name) const {
  FIRN_TRY_ASSIGN(const JsonValue* value, Field(name, "string"));
  return std::string_view(value->get_ref<const std::string&>());
}

Result<std::string_view> Request::Key() const {
  FIRN_TRY_ASSIGN(const std::string_view key, Text("key"));
  if (key.empty() || key.size() > kKeyBytesMax) {
    return Malformed("key", "has " + std::to_string(key.size()) + " bytes, expected 1 to " +
                                std::to_string(kKeyBytesMax));
  }
  return key;
}

Result<std::uint64_t> Request::Integer(std::string_view name, std::int64_t min,
                                       std::int64_t max) const {
  FIRN_TRY_ASSIGN(const JsonValue* field, Field(name, "integer"));
  const auto value = field->get<std::int64_t>();
  if (value < min || value > max) {
    return Malformed(name, "is " + std::to_string(value) + ", expected " + std::to_string(min) +
                               " to " + std::to_string(max));
  }
  return static_cast<std::uint64_t>(value);
}

}  // namespace firn::node
