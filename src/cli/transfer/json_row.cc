// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/json_row.h"

#include <algorithm>
#include <charconv>
#include <optional>

#include "base/check.h"
#include "base/text/base64.h"

namespace firn::transfer {
namespace {

using JsonFields = std::span<const JsonField>;

std::string FieldNames(JsonFields fields) {
  constexpr std::size_t kShown = 12;
  std::string names;
  for (const JsonField& field : fields.first(std::min(fields.size(), kShown))) {
    names += (names.empty() ? "" : ", ") + Quoted(field.name);
  }
  return fields.empty() ? "none" : names + (fields.size() > kShown ? ", …" : "");
}

Result<const JsonField*> FieldNamed(JsonFields fields, std::string_view name) {
  const auto found = std::ranges::find(fields, name, &JsonField::name);
  if (found == fields.end()) {
    return BadInput("no field " + Quoted(name) + "; the row has " + FieldNames(fields));
  }
  if (std::ranges::find(found + 1, fields.end(), name, &JsonField::name) != fields.end()) {
    return BadInput("the field " + Quoted(name) + " appears twice");
  }
  return &*found;
}

Result<std::string_view> Utf8Text(const JsonField& field) {
  if (field.has_lone_surrogate) {
    return BadInput("the string " + Quoted(field.text) +
                    " has half of a surrogate pair, which UTF-8 cannot hold: correct it, or set "
                    "the row aside with --bad-rows");
  }
  return field.text;
}

Result<std::string_view> KeyText(const JsonField& field) {
  using Type = JsonField::Type;
  if (field.type == Type::kNull || field.type == Type::kArray || field.type == Type::kObject) {
    return BadInput("the field " + Quoted(field.name) + " is " + Quoted(field.text) +
                    ", but a key needs a string or a number" +
                    (field.type == Type::kObject ? ": select a field of it with a dot" : ""));
  }
  return Utf8Text(field);
}

// The fields of one line of a dump.
class DumpLine {
 public:
  Result<void> Read(JsonFields fields) {
    for (const JsonField& field : fields) {
      FIRN_TRY_ASSIGN(const bool is_known, ReadField(field));
      if (!is_known) {
        return BadInput(std::string(kNotADump) + "; the row has " + FieldNames(fields));
      }
    }
    return {};
  }

  Result<void> AddTo(RecordSink& sink, const Origin& origin, const std::string& prefix) {
    const bool expires = record_.expires_at_ms != 0 || record_.lease != 0 || record_.lease_ttl != 0;
    const bool declares_keyspace =
        keyspace_.text ? !keyspace_.text->empty() : options_.compression || options_.expire_after;
    if (!key_.text && !value_.text && !expires && declares_keyspace) {
      return sink.AddKeyspace(keyspace_.text.value_or(""), options_);
    }
    if (!key_.text || !value_.text) {
      return BadInput(R"(a line of a dump needs "key" and "value"; for other files, add --key)");
    }
    if ((record_.lease != 0) != (record_.lease_ttl != 0)) {
      return BadInput(R"("lease" and "lease_ttl" need each other)");
    }
    if (options_.compression || options_.expire_after) {
      return BadInput("the options of a keyspace need a line without a key");
    }
    const std::string prefixed = prefix.empty() ? "" : prefix + std::string(*key_.text);
    record_.keyspace = keyspace_.text.value_or("");
    record_.key = prefix.empty() ? *key_.text : prefixed;
    record_.value = *value_.text;
    record_.origin = origin;
    return sink.Add(record_);
  }

 private:
  struct Bytes {
    std::optional<std::string_view> text;
    std::string decoded;
  };

  static Error Expected(const JsonField& field, const char* what) {
    return BadInput("the field " + Quoted(field.name) + " is " + Quoted(field.text) +
                    ", but must be " + what);
  }

  static Result<std::int64_t> Positive(const JsonField& field) {
    std::int64_t number = 0;
    const char* end = field.text.data() + field.text.size();
    if (std::from_chars(field.text.data(), end, number).ptr != end || number <= 0) {
      return Expected(field, "a positive integer");
    }
    return number;
  }

  static Result<bool> ReadBytes(const JsonField& field, bool is_base64, Bytes& bytes) {
    if (bytes.text) {
      return BadInput("the field " + Quoted(field.name) + " repeats an earlier one");
    }
    FIRN_TRY(Utf8Text(field));
    if (is_base64) {
      FIRN_TRY_ASSIGN(bytes.decoded, text::ParseBase64(field.text));
    }
    bytes.text = is_base64 ? bytes.decoded : field.text;
    return true;
  }

  // Returns false for an unknown name.
  Result<bool> ReadField(const JsonField& field) {
    constexpr std::string_view kSuffix = "_base64";
    const bool is_base64 = field.name.ends_with(kSuffix);
    const std::string_view name =
        field.name.substr(0, field.name.size() - (is_base64 ? kSuffix.size() : 0));
    if (name == "key" || name == "keyspace") {
      FIRN_TRY(KeyText(field));
      return ReadBytes(field, is_base64, name == "key" ? key_ : keyspace_);
    }
    return name == "value" ? ReadBytes(field, is_base64, value_) : ReadSetting(field);
  }

  Result<bool> ReadSetting(const JsonField& field) {
    if (field.name == "expires_at_ms") {
      FIRN_TRY_ASSIGN(record_.expires_at_ms, Positive(field));
    } else if (field.name == "lease_ttl") {
      FIRN_TRY_ASSIGN(record_.lease_ttl, Positive(field));
    } else if (field.name == "lease") {
      const char* end = field.text.data() + field.text.size();
      if (std::from_chars(field.text.data(), end, record_.lease, 16).ptr != end ||
          record_.lease == 0) {
        return Expected(field, "a lease's ID in hexadecimal");
      }
    } else if (field.name == "expire_after_ms") {
      FIRN_TRY_ASSIGN(const std::int64_t milliseconds, Positive(field));
      options_.expire_after = std::chrono::milliseconds(milliseconds);
    } else if (field.name == "compression") {
      const auto* found = std::ranges::find(kCompressionNames, field.text);
      if (found == kCompressionNames.end()) {
        return Expected(field, "none, lz4, zstd or dense");
      }
      options_.compression = static_cast<Compression>(found - kCompressionNames.begin());
    } else {
      return false;
    }
    return true;
  }

  Bytes keyspace_;
  Bytes key_;
  Bytes value_;
  Record record_;
  KeyspaceOptions options_;
};

bool NamesNestedField(const InputOptions& options) {
  const auto is_nested = [](const std::string& name) { return name.find('.') != name.npos; };
  return std::ranges::any_of(options.key_fields, is_nested) ||
         is_nested(options.value_field.value_or(""));
}

}  // namespace

JsonRowReader::JsonRowReader(const InputOptions& options, RecordSink& sink)
    : options_(options), sink_(sink), parser_(NamesNestedField(options)) {}

Result<void> JsonRowReader::Read(std::string_view object, const Origin& origin) {
  FIRN_TRY_ASSIGN(const JsonFields fields, parser_.Parse(object));
  if (options_.is_dump()) {
    DumpLine dumped;
    FIRN_TRY(dumped.Read(fields));
    return dumped.AddTo(sink_, origin, options_.key_prefix);
  }
  return AddRow(object, fields, origin);
}

Result<void> JsonRowReader::ReadElement(std::string_view value, const Origin& origin) {
  if (value.starts_with('{')) {
    return Read(value, origin);
  }
  FIRN_TRY_ASSIGN(const JsonFields fields, parser_.ParseValue(value));
  const auto is_name = [](const std::string& field) {
    return field.find_first_of("0123456789") != 0;
  };
  if (options_.is_dump() || std::ranges::any_of(options_.key_fields, is_name)) {
    return BadInput("expected a JSON object, but found " + Quoted(value) +
                    "; load such rows with --number-rows, or by position with --key 0");
  }
  // Later elements may be objects, among which this one is a bad row.
  if (options_.set_aside && !options_.has_row_keys() && !options_.value_field) {
    return BadInput("expected a JSON object, but found " + Quoted(value) +
                    "; load such rows without --bad-rows, or by position with --value 0");
  }
  return AddRow(value, fields, origin);
}

Result<void> JsonRowReader::ReadMember(std::string_view name, std::string_view value,
                                       const Origin& origin) {
  FIRN_TRY_ASSIGN(const JsonFields decoded, parser_.ParseValue(name));
  if (options_.key_fields.empty()) {
    FIRN_TRY_ASSIGN(member_name_, Utf8Text(decoded.front()));
  }
  return ReadElement(value, origin);
}

Result<void> JsonRowReader::AddRow(std::string_view row, JsonFields fields, const Origin& origin) {
  FIRN_TRY(BuildKey(fields));
  JsonField value = row.starts_with('"') ? fields.front() : JsonField{.text = row};
  if (options_.value_field) {
    FIRN_TRY_ASSIGN(const JsonField* field, FieldNamed(fields, *options_.value_field));
    value = *field;
  }
  FIRN_TRY(Utf8Text(value));
  const auto has = [&value](char c) { return value.text.contains(c); };
  if (value.type != JsonField::Type::kString && (has('\n') || (!ignores_returns_ && has('\r')))) {
    CompactJson(value.text, compact_);
    value.text = compact_;
  }
  return sink_.Add({.key = key_, .value = value.text, .origin = origin});
}

Result<void> JsonRowReader::BuildKey(JsonFields fields) {
  key_.assign(options_.key_prefix) += member_name_;
  bool is_empty = !options_.numbers_rows && !options_.key_fields.empty();
  for (const std::string& name : options_.key_fields) {
    FIRN_TRY_ASSIGN(const JsonField* field, FieldNamed(fields, name));
    FIRN_TRY_ASSIGN(const std::string_view text, KeyText(*field));
    if (&name != &options_.key_fields.front()) {
      key_ += options_.key_separator;
    }
    key_ += text;
    is_empty = is_empty && text.empty();
  }
  if (is_empty) {
    return BadInput("the key is empty: " + Quoted(options_.key_fields.front()) + " has no text");
  }
  return {};
}

}  // namespace firn::transfer
