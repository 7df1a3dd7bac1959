// SPDX-License-Identifier: Apache-2.0
//
// Parsing, serialization, typed field access and error codes for the line protocol
// (docs/protocol/node.md). A line holds the envelope {"src", "dest", "body"}. Input is untrusted,
// so depth, value count and field count are bounded, and duplicate fields are rejected. Memory and
// time are linear in the line length. Stateless and thread-safe.
#pragma once

#include <nlohmann/json.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::node {

// --- Parsing.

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

// --- Serialization.

// Keeps fields in insertion order.
using Reply = nlohmann::ordered_json;

// Appends `value` in the protocol's format: ", " and ": " as separators, and non-ASCII characters
// as \uXXXX. A binary value holds JSON that is already serialized, and is copied unchanged.
void AppendJson(std::string& out, const Reply& value);

// --- Error codes.
//
// The protocol uses Maelstrom's error codes, and ReplyCodeOf maps engine errors to them. Codes
// below 20 other than 13 guarantee that the request was not applied.

enum class ReplyCode {
  kNotSupported = 10,            // Unknown message type or unsupported file feature.
  kTemporarilyUnavailable = 11,  // Not initialised, out of space or read-only. Retry later.
  kMalformed = 12,               // The message can never succeed.
  kCrash = 13,                   // Corruption or I/O error. The outcome is unknown.
  kDoesNotExist = 20,            // No such table or log entry.
  kAlreadyExists = 21,
};

ReplyCode ReplyCodeOf(ErrorCode code);

// --- Field access.
//
// Gives handlers type-checked and range-checked fields. A null field counts as missing. Every error
// is kInvalidArgument and names the field. Views are valid as long as the message. Thread-safe.

class Request {
 public:
  // `fields` is a message body or a nested object, and must outlive the request.
  explicit Request(const JsonValue& fields) : fields_(fields) {}

  bool Has(std::string_view name) const;
  // Returns a required field. `type` is "string", "integer", "boolean", "array" or "object".
  Result<const JsonValue*> Field(std::string_view name, std::string_view type) const;
  Result<const JsonValue*> Array(std::string_view name, std::string_view element_type) const;
  Result<std::string_view> Text(std::string_view name) const;
  // Returns the field "key", which must be 1 to kKeyBytesMax bytes long.
  Result<std::string_view> Key() const;
  Result<std::uint64_t> Integer(std::string_view name, std::int64_t min = 0,
                                std::int64_t max = INT64_MAX) const;

 private:
  const JsonValue& fields_;
};

}  // namespace firn::node
