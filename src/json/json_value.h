// SPDX-License-Identifier: Apache-2.0
//
// Builds JSON. A value is kept as its text, on one line, with fields in insertion order.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <type_traits>

namespace firn {

class JsonValue {
 public:
  JsonValue();  // null
  JsonValue(bool truth);
  JsonValue(std::int64_t number);
  JsonValue(std::uint64_t number);
  template <std::integral T>
  JsonValue(T number)
      : JsonValue(static_cast<std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>>(
            number)) {}
  JsonValue(double number);
  // Invalid UTF-8, which paths and requests may contain, becomes U+FFFD.
  JsonValue(std::string_view text);
  JsonValue(const std::string& text);
  JsonValue(const char* text);

  const std::string& Text() const { return text_; }
  // One element a line, indented by two spaces a level.
  std::string IndentedText() const;

 protected:
  // Inserts `element` before the closing bracket.
  void Insert(std::string_view element);

  std::string text_;
};

class JsonArray : public JsonValue {
 public:
  JsonArray();
  template <typename Range>
  static JsonArray Of(const Range& values) {
    JsonArray array;
    for (const auto& value : values) {
      array.Append(value);
    }
    return array;
  }

  bool empty() const { return text_ == "[]"; }
  void Append(const JsonValue& value) { Insert(value.Text()); }
};

class JsonObject : public JsonValue {
 public:
  struct Field {
    std::string_view name;
    JsonValue value;
  };

  JsonObject();
  JsonObject(std::initializer_list<Field> fields);

  // The name must be new.
  void Add(std::string_view name, const JsonValue& value);
};

}  // namespace firn
