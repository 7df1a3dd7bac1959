// SPDX-License-Identifier: Apache-2.0
//
// Encodes protobuf fields without message objects, for responses with many records. A field knows
// its size before it is written, so nested messages take one pass and one resize. The bytes equal
// those of the generated code if the fields are in the order of their numbers.
#pragma once

#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>

#include "base/coding.h"

namespace firn::server::wire {

enum class WireType : std::uint8_t { kVarint = 0, kLengthDelimited = 2 };

// A tag, followed by a number or by the length of what comes next.
template <int Number, WireType Type = WireType::kLengthDelimited>
struct Head {
  static_assert(Number < 16, "the tag must fit one byte");

  std::size_t size() const { return 1 + VarintBytes(value); }
  char* Write(char* out) const {
    *out = static_cast<char>(Number << 3 | static_cast<int>(Type));
    return StoreVarint(out + 1, value);
  }

  std::uint64_t value;
};

// Omitted if it is 0.
template <int Number>
struct Varint {
  using Field = Head<Number, WireType::kVarint>;

  std::size_t size() const { return value == 0 ? 0 : Field{value}.size(); }
  char* Write(char* out) const { return value == 0 ? out : Field{value}.Write(out); }

  std::uint64_t value;
};

// Omitted if it is empty.
template <int Number>
struct Bytes {
  std::size_t size() const {
    return value.empty() ? 0 : Head<Number>{value.size()}.size() + value.size();
  }
  char* Write(char* out) const {
    return value.empty()
               ? out
               : std::copy(value.begin(), value.end(), Head<Number>{value.size()}.Write(out));
  }

  std::string_view value;
};

// Fields that are encoded already.
struct Encoded {
  std::size_t size() const { return fields.size(); }
  char* Write(char* out) const { return std::copy(fields.begin(), fields.end(), out); }

  std::string_view fields;
};

// The fields of an object. No other thread may use the object.
struct FieldsOf {
  std::size_t size() const { return bytes; }
  char* Write(char* out) const {
    message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(out));
    return out + bytes;
  }

  const google::protobuf::MessageLite& message;
  std::size_t bytes = message.ByteSizeLong();
};

// A nested message that exists as an object. No other thread may use the object.
template <int Number>
struct Object {
  std::size_t size() const { return head.size() + head.value; }
  char* Write(char* out) const { return FieldsOf{message, head.value}.Write(head.Write(out)); }

  const google::protobuf::MessageLite& message;
  Head<Number> head{message.ByteSizeLong()};
};

template <int Number, typename... Fields>
struct NestedFields {
  std::size_t size() const { return head.size() + head.value; }
  char* Write(char* out) const {
    out = head.Write(out);
    std::apply([&out](const Fields&... field) { ((out = field.Write(out)), ...); }, fields);
    return out;
  }

  Head<Number> head;
  std::tuple<Fields...> fields;
};

// A nested message with these fields.
template <int Number, typename... Fields>
NestedFields<Number, Fields...> Nested(const Fields&... fields) {
  return {{(fields.size() + ...)}, {fields...}};
}

template <typename Field>
[[gnu::flatten]] void AppendField(std::string& out, const Field& field) {
  const std::size_t start = out.size();
  out.append(field.size(), '\0');
  field.Write(out.data() + start);
}

// Turns the fields from `start` on into a nested message.
template <int Number>
void NestFrom(std::size_t start, std::string& out) {
  const Head<Number> head{out.size() - start};
  out.insert(start, head.size(), '\0');
  head.Write(out.data() + start);
}

}  // namespace firn::server::wire
