// SPDX-License-Identifier: Apache-2.0
#include "rpc/field_count.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "limits/limit.h"
#include "rpc/message_layout.h"

namespace firn::rpc {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::internal::WireFormatLite;

RpcStatus TooManyFields(std::size_t fields_max) {
  return RefusedAtLimit(Limit::kRequestFields,
                        "the request has more than " + std::to_string(fields_max) +
                            " fields: split it" +
                            (fields_max < kRequestFieldsMax ? ", or raise --request-memory" : ""));
}

// Each method returns false if the request must not be parsed.
class FieldCounter {
 public:
  explicit FieldCounter(const FieldLimits& limits) : limits_(limits) {}

  FieldCount Count(std::string_view message, const Descriptor& type) && {
    if (!CountMessage(message, &MessageLayout::Of(type)) && count_.status.ok()) {
      count_.status = MalformedRequest(type);
    }
    return std::move(count_);
  }

 private:
  using Field = MessageLayout::Field;

  // Like the parser, this accepts padding and ignores excess bits.
  static bool ReadVarint(std::string_view& in, std::uint64_t& value) {
    value = 0;
    for (int shift = 0; shift < 64 && !in.empty(); shift += 7) {
      const std::uint64_t byte = static_cast<std::uint8_t>(in.front());
      in.remove_prefix(1);
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) [[likely]] {
        return true;
      }
    }
    return false;
  }

  static bool Skip(std::string_view& in, std::size_t bytes) {
    const bool fits = bytes <= in.size();
    in.remove_prefix(fits ? bytes : 0);
    return fits;
  }

  // A null type stands for an unknown group, which ends with a tag instead of a length.
  bool CountMessage(std::string_view& in, const MessageLayout* type) {
    static constexpr Field kUnknown;
    std::array<std::uint32_t, 16> lengths{};  // By field. No request has more fields than this.
    while (!in.empty()) {
      std::uint64_t varint = 0;
      const auto tag = static_cast<std::uint32_t>(ReadVarint(in, varint) ? varint : 0);
      if (WireFormatLite::GetTagWireType(tag) == WireFormatLite::WIRETYPE_END_GROUP) {
        return type == nullptr;
      }
      const std::uint32_t number = tag >> WireFormatLite::kTagTypeBits;
      const Field& field = type == nullptr ? kUnknown : type->Find(number);
      if (field.is_repeated && ++lengths[field.index % lengths.size()] > limits_.list.length_max) {
        NoteLimitReached(Limit::kOperations);
        count_.status = limits_.list.refusal;
        return false;
      }
      if (tag != field.known_tag) {
        count_.are_all_known = false;
      }
      if (!Add(1) || number == 0 || !CountValue(in, tag, field)) {
        return false;
      }
    }
    return type != nullptr;
  }

  bool CountValue(std::string_view& in, std::uint32_t tag, const Field& field) {
    const WireFormatLite::WireType wire_type = WireFormatLite::GetTagWireType(tag);
    if (wire_type == WireFormatLite::WIRETYPE_LENGTH_DELIMITED) {
      return CountContents(in, field);
    }
    if (std::uint64_t value = 0;
        wire_type == WireFormatLite::WIRETYPE_VARINT && ReadVarint(in, value)) {
      count_.are_all_known = count_.are_all_known && value <= field.known_value_max;
      return true;
    }
    return (wire_type == WireFormatLite::WIRETYPE_FIXED64 && Skip(in, sizeof(std::uint64_t))) ||
           (wire_type == WireFormatLite::WIRETYPE_FIXED32 && Skip(in, sizeof(std::uint32_t))) ||
           (wire_type == WireFormatLite::WIRETYPE_START_GROUP && CountNested(in, nullptr));
  }

  bool CountContents(std::string_view& in, const Field& field) {
    std::uint64_t length = 0;
    if (!ReadVarint(in, length) || length > in.size()) {
      return false;
    }
    std::string_view contents = in.substr(0, length);
    in.remove_prefix(length);
    // Each byte of a packed list can be an element.
    return field.message != nullptr ? CountNested(contents, field.message)
                                    : !field.is_packable || Add(length);
  }

  bool CountNested(std::string_view& in, const MessageLayout* type) {
    const bool is_counted = --depth_left_ >= 0 && CountMessage(in, type);
    ++depth_left_;
    return is_counted;
  }

  bool Add(std::size_t fields) {
    count_.fields += fields;
    if (count_.fields > fields_max_) [[unlikely]] {
      count_.status = TooManyFields(fields_max_);
      return false;
    }
    return true;
  }

  int depth_left_ = google::protobuf::io::CodedInputStream::GetDefaultRecursionLimit();
  const FieldLimits& limits_;
  const std::size_t fields_max_ = limits_.FieldsMax();
  FieldCount count_{.are_all_known = true};
};

// Returns the position of the quote that closes the string, or one beyond the text.
std::size_t EndOfJsonString(std::string_view json, std::size_t opening) {
  std::size_t at = opening + 1;
  while (at < json.size() && json[at] != json[opening]) {
    at += json[at] == '\\' ? 2 : 1;
  }
  return at;
}

}  // namespace

// The objects take at most a quarter of the budget, and so do the bytes of the largest message.
std::size_t FieldLimits::FieldsMax() const {
  return std::min(kRequestFieldsMax, budget_bytes / 4 / kParsedFieldBytes);
}

FieldCount CountFields(std::string_view message, const Descriptor& type,
                       const FieldLimits& limits) {
  return FieldCounter(limits).Count(message, type);
}

// A comma or an opening bracket precedes every field. protobuf also accepts single quotes.
FieldCount CountJsonFields(std::string_view json, const FieldLimits& limits) {
  const std::size_t fields_max = limits.FieldsMax();
  std::size_t fields = 0;
  std::vector<std::size_t> lengths;  // One for each open bracket; 0 for an object.
  for (std::size_t at = 0; at < json.size(); ++at) {
    const char c = json[at];
    if (c == '"' || c == '\'') {
      at = EndOfJsonString(json, at);
    } else if (c == '{' || c == '[') {
      ++fields;
      lengths.push_back(c == '[' ? 1 : 0);
    } else if ((c == '}' || c == ']') && !lengths.empty()) {
      lengths.pop_back();
    } else if (c == ',') {
      ++fields;
      if (!lengths.empty() && lengths.back() > 0 && ++lengths.back() > limits.list.length_max) {
        NoteLimitReached(Limit::kOperations);
        return {.status = limits.list.refusal};
      }
    }
    if (fields > fields_max) {
      return {.status = TooManyFields(fields_max)};
    }
  }
  return {.fields = fields};
}

RpcStatus MalformedRequest(const Descriptor& type) {
  return Refused(RpcCode::kInternal, Cause::kInvalidRequest,
                 "the request is not a valid " + std::string(type.full_name()));
}

}  // namespace firn::rpc
