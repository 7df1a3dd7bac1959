// SPDX-License-Identifier: Apache-2.0
#include "rpc/deferred_list.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/wire_format_lite.h>

#include <cstdint>
#include <utility>

#include "base/coding.h"

namespace firn::rpc {
namespace {

using WireTypes = google::protobuf::internal::WireFormatLite;

// Bounds the objects of one element, which the request was not charged for.
constexpr std::size_t kElementFieldsMax = 1'024;

struct WireField {
  std::uint32_t tag = 0;  // 0 if the field is malformed, or a group.
  std::string_view contents{};
};

WireField TakeWireField(Decoder& in) {
  WireField field{.tag = static_cast<std::uint32_t>(in.Varint())};
  switch (WireTypes::GetTagWireType(field.tag)) {
    case WireTypes::WIRETYPE_LENGTH_DELIMITED: field.contents = in.String(); break;
    case WireTypes::WIRETYPE_VARINT: in.Varint(); break;
    case WireTypes::WIRETYPE_FIXED64: in.Bytes(sizeof(std::uint64_t)); break;
    case WireTypes::WIRETYPE_FIXED32: in.Bytes(sizeof(std::uint32_t)); break;
    default: return {};
  }
  return in.ok() ? field : WireField{};
}

}  // namespace

std::optional<SplitRequest> SplitOffList(std::string_view request, const DeferredList& list) {
  if (list.field_number == 0 || request.size() <= 2 * kParsedElementsMax) {
    return std::nullopt;
  }
  const std::uint32_t element_tag =
      WireTypes::MakeTag(list.field_number, WireTypes::WIRETYPE_LENGTH_DELIMITED);
  std::size_t elements = 0;
  std::size_t others = 0;
  std::size_t element_bytes = 0;
  for (Decoder in(request); !in.done();) {
    const std::size_t before = in.rest().size();
    const std::uint32_t tag = TakeWireField(in).tag;
    if (tag == 0 || (tag != element_tag && ++others > kRequestFieldsMax)) {
      return std::nullopt;
    }
    if (tag == element_tag && ++elements > list.length_max) {
      return SplitRequest{.is_too_long = true};
    }
    element_bytes += tag == element_tag ? before - in.rest().size() : 0;
  }
  if (elements <= kParsedElementsMax) {
    return std::nullopt;
  }
  SplitRequest split;
  split.elements.reserve(element_bytes);
  for (Decoder in(request); !in.done();) {
    const std::string_view before = in.rest();
    std::string& part = TakeWireField(in).tag == element_tag ? split.elements : split.rest;
    part.append(before.data(), before.size() - in.rest().size());
  }
  return split;
}

void AttachList(std::string elements, const DeferredList& list,
                google::protobuf::Message& request) {
  *request.GetReflection()->MutableUnknownFields(&request)->AddLengthDelimited(list.field_number) =
      std::move(elements);
}

DeferredElements::DeferredElements(const google::protobuf::Message& request) {
  const auto& unknown = request.GetReflection()->GetUnknownFields(request);
  if (unknown.empty()) [[likely]] {
    return;
  }
  const google::protobuf::UnknownField& last = unknown.field(unknown.field_count() - 1);
  const auto* known = request.GetDescriptor()->FindFieldByNumber(last.number());
  if (last.type() == google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED && known != nullptr &&
      known->is_repeated() && known->message_type() != nullptr) {
    rest_ = last.length_delimited();
  }
}

std::size_t DeferredElements::Count() const {
  std::size_t count = 0;
  for (Decoder in(rest_); !in.done(); ++count) {
    TakeWireField(in);
  }
  return count;
}

bool DeferredElements::Next(google::protobuf::Message& element) {
  static const ListLimit no_list_limit;
  if (rest_.empty()) {
    return false;
  }
  Decoder in(rest_);
  const std::string_view bytes = TakeWireField(in).contents;
  const FieldCount count = CountFields(
      bytes, *element.GetDescriptor(),
      {.list = no_list_limit, .budget_bytes = 4 * kElementFieldsMax * kParsedFieldBytes});
  are_fields_known_ = count.are_all_known;
  is_malformed_ =
      !count.status.ok() || !element.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
  rest_ = is_malformed_ ? std::string_view() : in.rest();
  return !is_malformed_;
}

}  // namespace firn::rpc
