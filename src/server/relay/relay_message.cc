// SPDX-License-Identifier: Apache-2.0
#include "server/relay/relay_message.h"

#include "base/coding.h"

namespace firn::server {

std::string Encode(const RelayMessage& message) {
  std::string bytes;
  PutLittle(bytes, static_cast<std::uint8_t>(message.type));
  PutLittle(bytes, message.id.boot);
  PutVarint(bytes, message.id.number);
  PutVarint(bytes, message.run);
  PutVarint(bytes, message.size);
  PutVarint(bytes, message.offset);
  PutString(bytes, message.part);
  return bytes;
}

std::optional<RelayMessage> DecodeRelayMessage(std::string_view bytes) {
  Decoder in(bytes);
  const RelayMessage message{.type = static_cast<RelayMessage::Type>(in.Little<std::uint8_t>()),
                             .id = {.boot = in.Little<std::uint64_t>(), .number = in.Varint()},
                             .run = in.Varint(),
                             .size = in.Varint(),
                             .offset = in.Varint(),
                             .part = in.String()};
  const bool is_valid = in.ok() && message.type <= RelayMessage::Type::kEnd &&
                        message.size <= INT32_MAX && message.part.size() <= message.size;
  return is_valid ? std::optional(message) : std::nullopt;
}

}  // namespace firn::server
