// SPDX-License-Identifier: Apache-2.0
#include "json/json_value.h"

#include <algorithm>
#include <cstddef>
#include <nlohmann/json.hpp>

#include "base/invisible.h"

namespace firn {

JsonValue::JsonValue() : text_("null") {}
JsonValue::JsonValue(bool truth) : text_(truth ? "true" : "false") {}
JsonValue::JsonValue(std::int64_t number) : text_(std::to_string(number)) {}
JsonValue::JsonValue(std::uint64_t number) : text_(std::to_string(number)) {}
JsonValue::JsonValue(double number) : text_(nlohmann::json(number).dump()) {}
JsonValue::JsonValue(const std::string& text) : JsonValue(std::string_view(text)) {}
JsonValue::JsonValue(const char* text) : JsonValue(std::string_view(text)) {}

JsonValue::JsonValue(std::string_view text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain)) {
    text_.append(1, '"').append(text).push_back('"');
  } else {
    text_ = nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
    EscapeInvisibleInJson(text_);
  }
}

std::string JsonValue::IndentedText() const {
  std::string indented;
  std::size_t depth = 0;
  bool is_in_string = false;
  for (std::size_t i = 0; i < text_.size(); ++i) {
    const char c = text_[i];
    const std::string_view pair = std::string_view(text_).substr(i, 2);
    if (c == '\\' || pair == "{}" || pair == "[]") {
      indented += pair;
      ++i;
    } else if (is_in_string || c == '"') {
      indented += c;
      is_in_string = is_in_string != (c == '"');
    } else if (c == '{' || c == '[' || c == ',') {
      depth += c == ',' ? 0 : 1;
      indented.append({c, '\n'}).append(2 * depth, ' ');
    } else if (c == '}' || c == ']') {
      indented.append("\n").append(2 * --depth, ' ').push_back(c);
    } else {
      indented.append(1, c).append(c == ':' ? " " : "");
    }
  }
  return indented;
}

void JsonValue::Insert(std::string_view element) {
  const char closing = text_.back();
  text_.pop_back();
  text_.append(text_.size() > 1 ? "," : "").append(element).push_back(closing);
}

JsonArray::JsonArray() { text_ = "[]"; }

JsonObject::JsonObject() { text_ = "{}"; }

JsonObject::JsonObject(std::initializer_list<Field> fields) : JsonObject() {
  for (const Field& field : fields) {
    Add(field.name, field.value);
  }
}

void JsonObject::Add(std::string_view name, const JsonValue& value) {
  Insert(JsonValue(name).Text() + ":" + value.Text());
}

}  // namespace firn
