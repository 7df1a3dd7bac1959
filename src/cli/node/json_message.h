// SPDX-License-Identifier: Apache-2.0
//
// One line of the protocol, taken apart: the envelope {"src", "dest", "body"} and the fields of the
// body (docs/protocol/node.md). Lines come from anybody, so depth, number of values and number of
// fields are bounded, and what is said twice is not guessed at. Memory and time are linear in the
// line. Thread-safe: no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"

namespace firn::node {

// --- Json message.

// A JSON value. Of numbers only integers that fit 64 bits are kept: no message has others.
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
  std::string name;                 // As a member of an object.
  std::vector<JsonValue> elements;  // Of an array, or the members of an object.

  // The member of this name, or null.
  const JsonValue* Find(std::string_view member) const;
};

// "string", "integer": for messages.
std::string_view Name(JsonValue::Kind kind);

inline constexpr std::size_t kJsonDepthMax = 32;
inline constexpr std::size_t kJsonFieldsMax = 64;  // In one object.
inline constexpr std::size_t kJsonValuesMax = std::size_t{1} << 18;

struct JsonMessage {
  std::string source;
  std::string destination;  // Empty when the line names none.
  std::int64_t id = 0;
  JsonValue body;

  // Why the message cannot be acted on although it can be answered: too deep, a field that appears
  // twice, text that is not Unicode.
  std::optional<std::string> fault;
};

// kInvalidArgument, saying at which byte, for a line that cannot be answered: it is not JSON, or
// has no "src" or "msg_id" to answer to.
Result<JsonMessage> ParseMessage(std::string_view line);

// --- Reply code.
//
// The error codes of the protocol, which are Maelstrom's, and the one table from the engine's
// errors to them. Codes below 20 other than 13 promise that the request was not carried out.

enum class ReplyCode {
  kNotSupported = 10,            // The type of message, or what a file would need.
  kTemporarilyUnavailable = 11,  // Not initialised, no space, read-only: later perhaps.
  kMalformed = 12,               // The message can never succeed as it stands.
  kCrash = 13,                   // Damage or a failed device: carried out or not, nobody knows.
  kAbort = 14,                   // Refused as it stands, and not carried out.
  kDoesNotExist = 20,            // A table, or an entry of the log.
  kAlreadyExists = 21,
};

ReplyCode ReplyCodeOf(ErrorCode code);

// --- Request.
//
// The fields of a message as its handler wants them: of the right type and within bounds, or an
// error that names the field. A field that is null counts as missing. Every error is
// kInvalidArgument. Views hold as long as the message does. Thread-safe.

class Request {
 public:
  struct Range {
    std::int64_t min = 0;
    std::int64_t max = INT64_MAX;
  };

  // Of the body of a message, or of an object inside it; `fields` must outlive the request.
  explicit Request(const JsonValue& fields) : fields_(fields) {}

  Result<std::string_view> Text(std::string_view name) const;
  Result<std::optional<std::string_view>> OptionalText(std::string_view name) const;
  // The field "key", of 1 byte to kKeyBytesMax.
  Result<std::string_view> Key() const;

  Result<std::uint64_t> Integer(std::string_view name, Range range) const;
  Result<std::optional<std::uint64_t>> OptionalInteger(std::string_view name, Range range) const;
  // False when it is missing.
  Result<bool> OptionalBoolean(std::string_view name) const;

  // Elements that are all objects.
  Result<const std::vector<JsonValue>*> Objects(std::string_view name) const;
  Result<void> CheckTexts(std::string_view name) const;  // An array of strings.

 private:
  // Null when the field is missing; an error when it is of another kind.
  Result<const JsonValue*> Optional(std::string_view name, JsonValue::Kind kind) const;
  Result<const JsonValue*> Required(std::string_view name, JsonValue::Kind kind) const;
  Result<const JsonValue*> ArrayOf(std::string_view name, JsonValue::Kind kind) const;

  const JsonValue& fields_;
};

}  // namespace firn::node
