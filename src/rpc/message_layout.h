// SPDX-License-Identifier: Apache-2.0
//
// What CountFields needs to know of a message type, as a table by field number. protobuf's
// descriptors take several calls for each field.
#pragma once

#include <cstdint>
#include <vector>

namespace google::protobuf {
class Descriptor;
}

namespace firn::rpc {

struct MessageLayout {
  struct Field {
    const MessageLayout* message = nullptr;
    std::uint64_t known_value_max = UINT64_MAX;  // For an enum, which has every value up to this.
    std::uint32_t known_tag = 0;  // With another tag, the field or its value may be unknown.
    std::uint16_t index = 0;
    bool is_repeated = false;
    bool is_packable = false;
  };

  // Each thread builds its own tables, and keeps them. Requires a generated type.
  static const MessageLayout& Of(const google::protobuf::Descriptor& type);

  const Field& Find(std::uint32_t number) const {
    return fields[number < fields.size() ? number : 0];
  }

  std::vector<Field> fields;  // No field has the number 0, so that entry describes unknown ones.
};

}  // namespace firn::rpc
