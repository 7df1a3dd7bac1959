// SPDX-License-Identifier: Apache-2.0
#include "cli/common/json_output.h"

#include <cstddef>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/utf8.h"

namespace firn::cli {

namespace {

constexpr const char* kBase64Suffix = "_base64";

bool IsUtf8(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size();) {
    if (!TakeCodePoint(bytes, at)) {
      return false;
    }
  }
  return true;
}

}  // namespace

JsonValue::JsonValue(bool truth) : text_(truth ? "true" : "false") {}

JsonValue::JsonValue(double number) : text_(nlohmann::json(number).dump()) {}

JsonValue::JsonValue(std::string_view text)
    : text_(nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)) {}

JsonValue::JsonValue(const JsonArray& array) : text_(array.Text()) {}

JsonValue::JsonValue(const JsonObject& object) : text_(object.Text()) {}

void JsonArray::Append(const JsonValue& value) {
  elements_.append(empty() ? "" : ",").append(value.text());
}

std::string JsonArray::Text() const { return "[" + elements_ + "]"; }

JsonObject::JsonObject(std::initializer_list<Field> fields) : fields_(fields) {}

void JsonObject::Set(const std::string& name, JsonValue value) {
  for (Field& field : fields_) {
    if (field.name == name) {
      field.value = std::move(value);
      return;
    }
  }
  fields_.push_back({name, std::move(value)});
}

std::string JsonObject::Text() const {
  std::string text = "{";
  for (const Field& field : fields_) {
    text += text.size() == 1 ? "" : ",";
    text.append(JsonValue(field.name).text()).append(":").append(field.value.text());
  }
  text += '}';
  return text;
}

std::string JsonLine(const JsonObject& json) { return json.Text() + "\n"; }

void AddBytes(JsonObject& json, const std::string& name, std::string_view bytes,
              Notation notation) {
  if (notation != Notation::kLiteral) {
    json.Set(name, Write(notation, bytes));
  } else if (IsUtf8(bytes)) {
    json.Set(name, bytes);
  } else {
    json.Set(name + kBase64Suffix, Write(Notation::kBase64, bytes));
  }
}

std::optional<JsonStrings> ParseJsonStrings(std::string_view text) {
  auto json = nlohmann::json::parse(text, nullptr, false);
  if (json.is_discarded()) {
    return std::nullopt;
  }
  JsonStrings strings;
  if (json.is_object()) {
    for (auto& [name, value] : json.get_ref<nlohmann::json::object_t&>()) {
      if (value.is_string()) {
        strings.emplace(name, std::move(value.get_ref<std::string&>()));
      }
    }
  }
  return strings;
}

Result<std::string> TakeBytes(const JsonStrings& json, const std::string& name, Notation notation) {
  if (const auto text = json.find(name); text != json.end()) {
    return Read(notation, text->second);
  }
  if (const auto text = json.find(name + kBase64Suffix); text != json.end()) {
    return Read(Notation::kBase64, text->second);
  }
  return Error{ErrorCode::kInvalidArgument, "missing string field \"" + name + "\""};
}

}  // namespace firn::cli
