// SPDX-License-Identifier: Apache-2.0
//
// simdjson's DOM rejects integers beyond 64 bits, and its on-demand parser validates only what it
// is asked for. So this walks every value on demand, and checks the syntax of numbers itself.
#include "cli/transfer/json_text.h"

#include <simdjson.h>

#include <algorithm>
#include <deque>
#include <vector>

#include "base/check.h"
#include "base/invisible.h"
#include "base/text/ascii.h"
#include "base/text/base64.h"
#include "base/text/hex.h"
#include "cli/transfer/record.h"
#include "cli/transfer/table_row.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

namespace ondemand = simdjson::ondemand;

static_assert(TextInput::kPaddingBytes >= simdjson::SIMDJSON_PADDING);

bool IsJsonNumber(std::string_view text) {
  std::size_t at = 0;
  const auto take = [&](char one, char other) {
    const bool is_next = at < text.size() && (text[at] == one || text[at] == other);
    at += is_next ? 1 : 0;
    return is_next;
  };
  const auto take_digits = [&] {
    const std::size_t start = at;
    while (at < text.size() && text[at] >= '0' && text[at] <= '9') {
      ++at;
    }
    return at > start;
  };
  take('-', '-');
  if (!(take('0', '0') || take_digits()) || (take('.', '.') && !take_digits())) {
    return false;
  }
  if (take('e', 'E')) {
    take('+', '-');
    return take_digits() && at == text.size();
  }
  return at == text.size();
}

// JSON has no such numbers, but Python and DuckDB write them.
bool IsNonFinite(std::string_view text) {
  return text == "NaN" || text == "Infinity" || text == "-Infinity";
}

// For a string that simdjson has found the end of, but cannot unescape. `start` follows its opening
// quote. If all escapes are well formed, the cause is half of a surrogate pair.
simdjson::error_code KeepEscapes(const char* start, std::string_view& text) {
  const char* at = start;
  for (; *at != '"'; ++at) {
    if (*at != '\\') {
      continue;
    }
    ++at;
    const bool is_valid =
        *at == 'u' ? std::string_view(at + 1, 4).find_first_not_of("0123456789abcdefABCDEF") ==
                         std::string_view::npos
                   : std::string_view("\"\\/bfnrt").find(*at) != std::string_view::npos;
    if (!is_valid) {
      return simdjson::STRING_ERROR;
    }
  }
  text = {start, at};
  return simdjson::SUCCESS;
}

std::string CauseOf(simdjson::error_code error, std::string_view line) {
  if (error == simdjson::UTF8_ERROR) {
    return kNotUtf8;
  }
  if (line.ends_with("},")) {
    return "invalid JSON: remove the comma after the object";
  }
  switch (error) {
    case simdjson::UNCLOSED_STRING:
    case simdjson::INCOMPLETE_ARRAY_OR_OBJECT: return kJsonLineEndsEarly;
    case simdjson::TRAILING_CONTENT: return "invalid JSON: more text follows the object";
    case simdjson::UNESCAPED_CHARS: return "invalid JSON: a string has a raw control character";
    case simdjson::STRING_ERROR: return "invalid JSON: a string has a bad escape";
    case simdjson::DEPTH_ERROR:
      return "the JSON is nested deeper than " + std::to_string(kJsonDepthMax) + " levels";
    default: return "invalid JSON";
  }
}

}  // namespace

bool IsValidUtf8(std::string_view bytes) {
  return bytes.empty() || simdjson::validate_utf8(bytes.data(), bytes.size());
}

void AppendJsonString(std::string& json, std::string_view text) {
  json += '"';
  std::size_t copied = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto byte = static_cast<unsigned char>(text[at]);
    if (byte >= 0x20 && byte != '"' && byte != '\\') [[likely]] {
      continue;
    }
    json.append(text.data() + copied, at - copied) += '\\';
    copied = at + 1;
    switch (byte) {
      case '"':
      case '\\': json += text[at]; break;
      case '\n': json += 'n'; break;
      case '\r': json += 'r'; break;
      case '\t': json += 't'; break;
      default: text::AppendHexByte(json += "u00", text[at]);
    }
  }
  json.append(text.substr(copied)) += '"';
}

void AppendBytesField(std::string& json, std::string_view name, std::string_view bytes) {
  (json += '"') += name;
  if (IsValidUtf8(bytes)) {
    const std::size_t begin = json.size();
    AppendJsonString(json += "\":", bytes);
    EscapeInvisibleInJson(json, begin);
    json += ',';
  } else {
    text::AppendBase64(json += "_base64\":\"", bytes);
    json += "\",";
  }
}

void CompactJson(std::string_view json, std::string& compact) {
  compact.resize(json.size() + simdjson::SIMDJSON_PADDING);
  std::size_t length = 0;
  FIRN_CHECK(simdjson::minify(json.data(), json.size(), compact.data(), length) ==
             simdjson::SUCCESS);
  compact.resize(length);
}

class JsonObjectParser::Walker {
 public:
  explicit Walker(bool lists_nested) : lists_nested_(lists_nested) {}

  // `line` is an object or an array. If `is_wrapped`, its brackets are not in the file.
  Result<std::span<const JsonField>> Parse(std::string_view line, bool is_wrapped = false) {
    fields_.clear();
    paths_.clear();
    ondemand::document document;
    simdjson::error_code error =
        parser_.iterate(line.data(), line.size(), line.size() + TextInput::kPaddingBytes)
            .get(document);
    if (error != simdjson::SUCCESS) {
      return BadInput(CauseOf(error, line));
    }
    error = WalkDocument(document, line.starts_with('['));
    if (error == simdjson::SUCCESS) {
      return std::span<const JsonField>(fields_);
    }
    std::string cause = CauseOf(error, line);
    if (cause == "invalid JSON" && last_value_ >= line.data()) {
      line.remove_suffix(is_wrapped ? 1 : 0);
      cause += " near " + Quoted(line.substr(static_cast<std::size_t>(last_value_ - line.data())));
    }
    return BadInput(cause);
  }

 private:
  // Where a value is. Without a path, the fields in it are not listed.
  struct Place {
    int depth = 0;
    const std::string_view* path = nullptr;
  };

  simdjson::error_code WalkDocument(ondemand::document& document, bool is_array) {
    last_value_ = nullptr;
    const std::string_view root;
    if (is_array) {
      ondemand::array array;
      SIMDJSON_TRY(document.get_array().get(array));
      SIMDJSON_TRY(WalkArray(array, {.path = &root}));
    } else {
      ondemand::object object;
      SIMDJSON_TRY(document.get_object().get(object));
      SIMDJSON_TRY(WalkObject(object, {.path = &root}));
    }
    return document.current_location().error() == simdjson::OUT_OF_BOUNDS
               ? simdjson::SUCCESS
               : simdjson::TRAILING_CONTENT;
  }

  simdjson::error_code WalkObject(ondemand::object& object, Place place) {
    for (auto next : object) {
      ondemand::field member;
      SIMDJSON_TRY(std::move(next).get(member));
      JsonField field;
      const char* written_name = member.key().raw();
      if (member.unescaped_key().get(field.name) != simdjson::SUCCESS) {
        field.has_lone_surrogate = true;
        SIMDJSON_TRY(KeepEscapes(written_name, field.name));
      }
      if (place.path != nullptr && place.depth > 0) {
        field.name = paths_.emplace_back(*place.path).append(".").append(field.name);
      }
      SIMDJSON_TRY(WalkField(member.value(), field, place));
    }
    return simdjson::SUCCESS;
  }

  simdjson::error_code WalkArray(ondemand::array& array, Place place) {
    std::size_t position = 0;
    for (auto next : array) {
      ondemand::value element;
      SIMDJSON_TRY(std::move(next).get(element));
      JsonField field;
      if (position == kCellsMax) {  // A field takes far more memory than its text.
        place.path = nullptr;
      }
      if (place.path != nullptr) {
        field.name = paths_.emplace_back(std::to_string(position++));
      }
      SIMDJSON_TRY(WalkField(element, field, place));
    }
    return simdjson::SUCCESS;
  }

  // `place` is that of the field's container.
  simdjson::error_code WalkField(ondemand::value& value, JsonField& field, Place place) {
    const bool is_listed = place.path != nullptr;
    SIMDJSON_TRY(WalkValue(
        value, field,
        {.depth = place.depth + 1, .path = is_listed && lists_nested_ ? &field.name : nullptr}));
    if (is_listed) {
      fields_.push_back(field);
    }
    return simdjson::SUCCESS;
  }

  simdjson::error_code WalkContainer(ondemand::value& value, JsonField& field, Place place) {
    if (place.depth > kJsonDepthMax) {
      return simdjson::DEPTH_ERROR;
    }
    if (field.type == JsonField::Type::kObject) {
      ondemand::object object;
      SIMDJSON_TRY(value.get_object().get(object));
      SIMDJSON_TRY(WalkObject(object, place));
    } else {
      ondemand::array array;
      SIMDJSON_TRY(value.get_array().get(array));
      SIMDJSON_TRY(WalkArray(array, {.depth = place.depth}));
    }
    const char* end = nullptr;
    if (value.current_location().get(end) != simdjson::SUCCESS) {
      return simdjson::INCOMPLETE_ARRAY_OR_OBJECT;
    }
    field.text = text::Trim({field.text.data(), end});
    return simdjson::SUCCESS;
  }

  simdjson::error_code WalkValue(ondemand::value& value, JsonField& field, Place place) {
    using Type = JsonField::Type;
    field.text = value.raw_json_token();
    last_value_ = field.text.data();
    const char first = *last_value_;
    if (first == '"') {
      field.type = Type::kString;
      const simdjson::error_code error = value.get_string().get(field.text);
      if (error != simdjson::STRING_ERROR) {
        return error;
      }
      field.has_lone_surrogate = true;
      return KeepEscapes(last_value_ + 1, field.text);
    }
    if (first == '{' || first == '[') {
      field.type = first == '{' ? Type::kObject : Type::kArray;
      return WalkContainer(value, field, place);
    }
    field.text = text::Trim(field.text);
    if (IsJsonNumber(field.text) || IsNonFinite(field.text)) {
      field.type = Type::kNumber;
    } else if (field.text == "true" || field.text == "false") {
      field.type = Type::kBoolean;
    } else if (field.text != "null") {
      return simdjson::TAPE_ERROR;
    }
    return simdjson::SUCCESS;
  }

  const bool lists_nested_;
  ondemand::parser parser_;
  std::vector<JsonField> fields_;
  std::deque<std::string> paths_;
  const char* last_value_ = nullptr;
};

JsonObjectParser::JsonObjectParser(bool lists_nested)
    : walker_(std::make_unique<Walker>(lists_nested)) {}
JsonObjectParser::~JsonObjectParser() = default;

Result<std::span<const JsonField>> JsonObjectParser::Parse(std::string_view line) {
  if (!line.starts_with('{')) {
    return BadInput(IsValidUtf8(line) ? "expected a JSON object, but found " + Quoted(line)
                                      : kNotUtf8);
  }
  return walker_->Parse(line);
}

Result<std::span<const JsonField>> JsonObjectParser::ParseValue(std::string_view value) {
  if (value.starts_with('{') || value.starts_with('[')) {
    return walker_->Parse(value);
  }
  wrapped_.assign("[").append(value).append("]").append(TextInput::kPaddingBytes, '\0');
  return walker_->Parse({wrapped_.data(), value.size() + 2}, true);
}

}  // namespace firn::transfer
