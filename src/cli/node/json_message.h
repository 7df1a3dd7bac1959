// SPDX-License-Identifier: Apache-2.0
//
// Message parsing, typed field access and error codes for the line protocol
// (docs/protocol/node.md). A line holds the envelope {"src", "dest", "body"}. Input is untrusted,
// so depth, value count and field count are bounded, and duplicate fields are rejected. Memory and
// time are linear in the line length. Stateless and thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::node {

// --- Parsing.

// A JSON value. The only numbers stored are 64-bit integers, since no message uses others.
struct JsonValue {
  enum class Kind : std::uint8_t {
    kNull,
    kBoolean,
    kInteger,
    kOtherNumber,
    kString,
    kArray,
    kObject,
  };

  Kind kind = Kind::kNull;
  bool boolean = false;
  std::int64_t integer = 0;
  std::string text;
  std::string name;                 // Set for an object member.
  std::vector<JsonValue> elements;  // Array elements or object members.

  // Returns the named member, or null.
  const JsonValue* Find(std::string_view member) const;
};

// Returns "string", "integer" and so on, for error messages.
std::string_view Name(JsonValue::Kind kind);

inline constexpr std::size_t kJsonDepthMax = 32;
inline constexpr std::size_t kJsonFieldsMax = 64;  // Per object.
inline constexpr std::size_t kJsonValuesMax = std::size_t{1} << 18;

struct JsonMessage {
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

// --- Error codes.
//
// The protocol uses Maelstrom's error codes, and ReplyCodeOf maps engine errors to them. Codes
// below 20 other than 13 guarantee that the request was not applied.

enum class ReplyCode {
  kNotSupported = 10,            // Unknown message type or unsupported file feature.
  kTemporarilyUnavailable = 11,  // Not initialised, out of space or read-only. Retry later.
  kMalformed = 12,               // The message can never succeed.
  kCrash = 13,                   // Corruption or I/O error. The outcome is unknown.
  kAbort = 14,                   // Rejected and not applied.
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
  struct Range {
    std::int64_t min = 0;
    std::int64_t max = INT64_MAX;
  };

  // `fields` is a message body or a nested object, and must outlive the request.
  explicit Request(const JsonValue& fields) : fields_(fields) {}

  Result<std::string_view> Text(std::string_view name) const;
  Result<std::optional<std::string_view>> OptionalText(std::string_view name) const;
  // Returns the field "key", which must be 1 to kKeyBytesMax bytes long.
  Result<std::string_view> Key() const;

  Result<std::uint64_t> Integer(std::string_view name, Range range) const;
  Result<std::optional<std::uint64_t>> OptionalInteger(std::string_view name, Range range) const;
  // Defaults to false.
  Result<bool> OptionalBoolean(std::string_view name) const;

  // Requires an array of objects.
  Result<const std::vector<JsonValue>*> Objects(std::string_view name) const;
  Result<void> CheckTexts(std::string_view name) const;  // Requires an array of strings.

 private:
  // Returns null if the field is missing, and an error if it has the wrong type.
  Result<const JsonValue*> Optional(std::string_view name, JsonValue::Kind kind) const;
  Result<const JsonValue*> Required(std::string_view name, JsonValue::Kind kind) const;
  Result<const JsonValue*> ArrayOf(std::string_view name, JsonValue::Kind kind) const;

  const JsonValue& fields_;
};

}  // namespace firn::node
