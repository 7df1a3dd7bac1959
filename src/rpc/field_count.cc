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

namespace firn::rpc {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormatLite;

RpcStatus TooManyFields(std::size_t fields_max) {
  NoteLimitReached(Limit::kRequestFields);
  return {RpcCode::kResourceExhausted,
          "the request has more than " + std::to_string(fields_max) + " fields: split it" +
              (fields_max < kRequestFieldsMax ? ", or raise --request-memory" : "")};
}

// Each method returns false if the request must not be parsed.
class FieldCounter {
 public:
  FieldCounter(std::string_view message, const FieldLimits& limits)
      : in_(reinterpret_cast<const std::uint8_t*>(message.data()),
            static_cast<int>(message.size())),
        limits_(limits) {}

  FieldCount Count(const Descriptor& type) && {
    if (!CountMessage(&type) && count_.status.ok()) {
      count_.status = MalformedRequest(type);
    }
    return std::move(count_);
  }

 private:
  // A null type stands for an unknown group, which ends with a tag instead of a length.
  bool CountMessage(const Descriptor* type) {
    std::array<std::uint32_t, 16> lengths{};  // By field. No request has more fields than this.
    while (in_.BytesUntilLimit() > 0) {
      const std::uint32_t tag = in_.ReadTagNoLastTag();
      if (WireFormatLite::GetTagWireType(tag) == WireFormatLite::WIRETYPE_END_GROUP) {
        return type == nullptr;
      }
      const FieldDescriptor* field =
          type == nullptr ? nullptr
                          : type->FindFieldByNumber(WireFormatLite::GetTagFieldNumber(tag));
      if (field != nullptr && field->is_repeated() &&
          ++lengths[static_cast<std::size_t>(field->index()) % lengths.size()] >
              limits_.list.length_max) {
        NoteLimitReached(Limit::kOperations);
        count_.status = limits_.list.refusal;
        return false;
      }
      if (!Add(1) || !CountValue(tag, field)) {
        return false;
      }
    }
    return type != nullptr;
  }

  bool CountValue(std::uint32_t tag, const FieldDescriptor* field) {
    const WireFormatLite::WireType wire_type = WireFormatLite::GetTagWireType(tag);
    if (wire_type == WireFormatLite::WIRETYPE_START_GROUP) {
      return CountNested(nullptr);
    }
    if (wire_type != WireFormatLite::WIRETYPE_LENGTH_DELIMITED || field == nullptr) {
      return WireFormatLite::SkipField(&in_, tag);
    }
    int length = 0;
    if (!in_.ReadVarintSizeAsInt(&length) || length > in_.BytesUntilLimit()) {
      return false;
    }
    if (const Descriptor* type = field->message_type()) {
      const auto outer = in_.PushLimit(length);
      const bool is_counted = CountNested(type);
      in_.PopLimit(outer);
      return is_counted;
    }
    // Each byte of a packed list can be an element.
    return Add(field->is_packable() ? static_cast<std::size_t>(length) : 0) && in_.Skip(length);
  }

  // The stream's recursion limit is that of the parser.
  bool CountNested(const Descriptor* type) {
    const bool is_counted = in_.IncrementRecursionDepth() && CountMessage(type);
    in_.DecrementRecursionDepth();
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

  google::protobuf::io::CodedInputStream in_;
  const FieldLimits& limits_;
  const std::size_t fields_max_ = limits_.FieldsMax();
  FieldCount count_;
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
  return FieldCounter(message, limits).Count(type);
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
  return {RpcCode::kInternal, "the request is not a valid " + std::string(type.full_name())};
}

}  // namespace firn::rpc
