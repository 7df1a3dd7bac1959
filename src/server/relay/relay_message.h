// SPDX-License-Identifier: Apache-2.0
//
// The messages that pass a call from the member that has received it, the caller, to the member
// that has its snapshot, the owner (docs/internals/protocol/peer.md, "Relayed calls").
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace firn::server {

struct RelayId {
  std::uint64_t boot = 0;  // Random for each start of the caller.
  std::uint64_t number = 0;

  friend auto operator<=>(const RelayId&, const RelayId&) = default;
};

struct RelayMessage {
  enum class Type : std::uint8_t { kRequest, kResponse, kPullRequest, kPullResponse, kEnd };

  Type type = Type::kEnd;
  RelayId id;
  // Of a response. The owner may run a call again, and parts of two runs must not be joined.
  std::uint64_t run = 0;
  std::uint64_t size = 0;  // Of the whole request or response, or of the range that is pulled.
  std::uint64_t offset = 0;
  std::string_view part{};
};

std::string Encode(const RelayMessage& message);
// The result points into `bytes`. Returns nullopt if they are malformed, or of an unknown type.
std::optional<RelayMessage> DecodeRelayMessage(std::string_view bytes);

}  // namespace firn::server
