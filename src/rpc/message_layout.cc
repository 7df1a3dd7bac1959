// SPDX-License-Identifier: Apache-2.0
#include "rpc/message_layout.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <cstddef>
#include <map>

namespace firn::rpc {
namespace {

MessageLayout::Field LayoutOfField(const google::protobuf::FieldDescriptor& field) {
  using Wire = google::protobuf::internal::WireFormatLite;
  MessageLayout::Field layout{
      .known_tag = Wire::MakeTag(
          field.number(), Wire::WireTypeForFieldType(static_cast<Wire::FieldType>(field.type()))),
      .index = static_cast<std::uint16_t>(field.index()),
      .is_repeated = field.is_repeated(),
      .is_packable = field.is_packable()};
  if (const google::protobuf::Descriptor* type = field.message_type()) {
    layout.message = &MessageLayout::Of(*type);
  }
  if (const google::protobuf::EnumDescriptor* values = field.enum_type()) {
    int last = 0;  // Every enum of proto3 has this value.
    while (values->FindValueByNumber(last + 1) != nullptr) {
      ++last;
    }
    layout.known_value_max = static_cast<std::uint64_t>(last);
  }
  return layout;
}

}  // namespace

// A type that contains itself finds its own entry, which is complete when the outermost call
// returns.
const MessageLayout& MessageLayout::Of(const google::protobuf::Descriptor& type) {
  thread_local std::map<const google::protobuf::Descriptor*, MessageLayout> layouts;
  const auto [entry, is_new] = layouts.try_emplace(&type);
  if (is_new) [[unlikely]] {
    std::vector<Field>& table = entry->second.fields;
    table.resize(1);
    for (int i = 0; i < type.field_count(); ++i) {
      const auto number = static_cast<std::size_t>(type.field(i)->number());
      table.resize(std::max(table.size(), number + 1));
      table[number] = LayoutOfField(*type.field(i));
    }
  }
  return entry->second;
}

}  // namespace firn::rpc
