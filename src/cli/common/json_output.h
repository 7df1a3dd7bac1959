// SPDX-License-Identifier: Apache-2.0
//
// The output of --json. Each value is printed on one line, with fields in insertion order. UTF-8
// keys and values become plain strings. Others are base64-encoded, and the field name gets the
// suffix "_base64". An explicitly selected notation applies to all keys and values.
//
// A value is kept as its JSON text, so only json_output.cc compiles the JSON library.
#pragma once

#include <concepts>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/notation.h"
#include "firn/result.h"

namespace firn::cli {

class JsonArray;
class JsonObject;

class JsonValue {
 public:
  template <std::integral T>
  JsonValue(T number) : text_(std::to_string(number)) {}
  JsonValue(bool truth);
  JsonValue(double number);
  // Invalid UTF-8 becomes U+FFFD.
  JsonValue(std::string_view text);
  JsonValue(const std::string& text) : JsonValue(std::string_view(text)) {}
  JsonValue(const char* text) : JsonValue(std::string_view(text)) {}
  JsonValue(const JsonArray& array);
  JsonValue(const JsonObject& object);

  const std::string& text() const { return text_; }

 private:
  std::string text_;
};

class JsonArray {
 public:
  template <typename Range>
  static JsonArray Of(const Range& values) {
    JsonArray array;
    for (const auto& value : values) {
      array.Append(value);
    }
    return array;
  }

  void Append(const JsonValue& value);
  bool empty() const { return elements_.empty(); }
  std::string Text() const;

 private:
  std::string elements_;
};

class JsonObject {
 public:
  struct Field {
    std::string name;
    JsonValue value;
  };

  JsonObject() = default;
  JsonObject(std::initializer_list<Field> fields);

  // An existing field keeps its position.
  void Set(const std::string& name, JsonValue value);
  std::string Text() const;

 private:
  std::vector<Field> fields_;
};

std::string JsonLine(const JsonObject& json);

void AddBytes(JsonObject& json, const std::string& name, std::string_view bytes, Notation notation);

// The fields of an object whose values are strings.
using JsonStrings = std::map<std::string, std::string>;

// Returns nullopt for invalid JSON. A value that is not an object has no fields.
std::optional<JsonStrings> ParseJsonStrings(std::string_view text);

// Decodes a field written by AddBytes, or returns kInvalidArgument.
Result<std::string> TakeBytes(const JsonStrings& json, const std::string& name, Notation notation);

}  // namespace firn::cli
