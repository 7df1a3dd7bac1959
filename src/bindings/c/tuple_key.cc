// SPDX-License-Identifier: Apache-2.0
//
// Implements the tuple keys of firn/c.h.
#include "firn/tuple_key.h"

#include <optional>
#include <span>
#include <string>
#include <utility>

#include "base/check.h"
#include "bindings/c/handles.h"

namespace firn::c {
namespace {

Result<std::string> EncodeTuplePart(const firn_tuple_part& part) {
  if (part.is_null != 0) {
    return TupleKey(std::nullopt);
  }
  switch (part.type) {
    case FIRN_TUPLE_TEXT: return TupleKey(View(part.data, part.size));
    case FIRN_TUPLE_BYTES: {
      std::string encoded = TupleKey(View(part.data, part.size));
      encoded.front() = static_cast<char>(internal::TupleCode::kBytes);
      return encoded;
    }
    case FIRN_TUPLE_INTEGER: return TupleKey(part.integer);
    case FIRN_TUPLE_UNSIGNED: return TupleKey(part.unsigned_integer);
    case FIRN_TUPLE_DOUBLE: return TupleKey(part.real);
    case FIRN_TUPLE_BOOL: return TupleKey(part.integer != 0);
    default:
      return Error{ErrorCode::kInvalidArgument, "a part of a tuple key has the unknown type " +
                                                    std::to_string(part.type) +
                                                    ": use a FIRN_TUPLE constant"};
  }
}

Result<std::string> EncodeTuple(std::span<const firn_tuple_part> parts) {
  std::string key;
  for (const firn_tuple_part& part : parts) {
    FIRN_TRY_ASSIGN(const std::string encoded, EncodeTuplePart(part));
    key += encoded;
  }
  return key;
}

template <typename Value, typename Field>
bool ParseNullable(internal::TupleReader& reader, int& is_null, Field& field) {
  std::optional<Value> value;
  const bool matches = reader.Take(value);
  is_null = value ? 0 : 1;
  field = Field{std::move(value).value_or(Value())};
  return matches;
}

bool ParseTuplePart(internal::TupleReader& reader, firn_tuple_part& part, std::string& text) {
  switch (part.type) {
    case FIRN_TUPLE_TEXT:
    case FIRN_TUPLE_BYTES: return ParseNullable<std::string>(reader, part.is_null, text);
    case FIRN_TUPLE_INTEGER: return ParseNullable<int64_t>(reader, part.is_null, part.integer);
    case FIRN_TUPLE_UNSIGNED:
      return ParseNullable<uint64_t>(reader, part.is_null, part.unsigned_integer);
    case FIRN_TUPLE_DOUBLE: return ParseNullable<double>(reader, part.is_null, part.real);
    case FIRN_TUPLE_BOOL: return ParseNullable<bool>(reader, part.is_null, part.integer);
    default: return false;
  }
}

// Sets all but the `data` of the parts, and returns their texts in a row.
Result<std::string> ParseTuple(std::string_view key, std::span<firn_tuple_part> parts) {
  internal::TupleReader reader(key);
  std::string texts;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    std::string text;
    if (!ParseTuplePart(reader, parts[i], text)) {
      return Error{ErrorCode::kInvalidArgument,
                   "the tuple key has no part of the given type at index " + std::to_string(i)};
    }
    parts[i].size = text.size();
    texts += text;
  }
  if (!reader.done()) {
    return Error{ErrorCode::kInvalidArgument,
                 "the tuple key has more than " + std::to_string(parts.size()) + " parts"};
  }
  return texts;
}

}  // namespace
}  // namespace firn::c

using namespace firn;
using namespace firn::c;

firn_error* firn_tuple_key(const firn_tuple_part* parts, size_t count, firn_value** key) {
  return Give(EncodeTuple({parts, count}), key, ValueOf);
}

firn_error* firn_tuple_range(const firn_tuple_part* parts, size_t count, firn_value** lower,
                             firn_value** upper) {
  firn_error* const error = firn_tuple_key(parts, count, lower);
  *upper = error == nullptr ? ValueOf(std::string((*lower)->view()) + '\xFF') : nullptr;
  return error;
}

firn_error* firn_parse_tuple_key(const char* key, size_t key_size, firn_tuple_part* parts,
                                 size_t count, firn_value** storage) {
  return Give(ParseTuple(View(key, key_size), {parts, count}), storage, [=](std::string texts) {
    firn_value* const value = ValueOf(std::move(texts));
    const char* next = firn_value_data(value);
    for (firn_tuple_part& part : std::span(parts, count)) {
      part.data = std::exchange(next, next + part.size);
    }
    return value;
  });
}
