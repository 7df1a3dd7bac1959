// SPDX-License-Identifier: Apache-2.0
//
// Parses a line of the protocol (docs/reference/line-protocol.md), which holds the envelope {"src",
// "dest", "body"}. Input is untrusted, so depth, value count and field count are bounded, and
// duplicate fields are rejected. Memory and time are linear in the line length. Stateless and
// thread-safe.
#pragma once

#include <nlohmann/json.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::node {

using JsonValue = nlohmann::json;

inline constexpr std::size_t kJsonDepthMax = 32;
inline constexpr std::size_t kJsonFieldsMax = 64;  // Per object.
inline constexpr std::size_t kJsonValuesMax = std::size_t{1} << 18;

struct JsonMessage {  // NOLINT(bugprone-exception-escape): a null JsonValue cannot throw.
  std::string source;
  std::string destination;  // Empty if the line has no "dest".
  std::int64_t id = 0;
  JsonValue body;

  // Set if the message is invalid but can still get an error reply: nesting too deep, a duplicate
  // field, or invalid Unicode.
  std::optional<std::string> fault;
};

// Returns kInvalidArgument if no reply is possible: the line is not JSON (the error gives the
// offset), or lacks "src" or "msg_id".
Result<JsonMessage> ParseMessage(std::string_view line);

// The name of the type in errors: "integer", "string" and so on.
const char* TypeName(const JsonValue& value);

}  // namespace firn::node
