// SPDX-License-Identifier: Apache-2.0
//
// Walks JSON of any size, and holds only one value at a time. simdjson needs a whole document in
// memory, so this finds where each value ends and leaves its content to JsonObjectParser. Errors
// name the file and the line, and leave the cursor unusable.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "cli/transfer/json_text.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

// The length of the value that `text` begins with, by its brackets and quotes alone. Unset if the
// value may continue after `text`.
Result<std::optional<std::size_t>> MeasureJsonValue(std::string_view text);

class JsonCursor {
 public:
  // A visitor must consume exactly one value. A member's name is as written, with its quotes.
  using ElementVisitor = std::function<Result<void>()>;
  using MemberVisitor = std::function<Result<void>(const std::string& name)>;

  explicit JsonCursor(TextInput& input) : input_(input) {}

  // Consumes white space, and returns whether text follows.
  Result<bool> HasMore();
  // The first character of the next token, which must exist.
  Result<char> Peek();
  // Consumes a value. Its text is padded, and valid until the next call.
  Result<std::string_view> TakeValue();
  // Consumes and validates a value of any size.
  Result<void> SkipValue();
  Result<void> ForEachElement(const ElementVisitor& visit);
  Result<void> ForEachMember(const MemberVisitor& visit);
  // Validates a string or another scalar, and returns its text without quotes or escapes.
  Result<std::string> Decode(std::string_view scalar);

  Origin origin() const { return input_.origin(); }
  // "users.json, line 7: expected WHAT, but found …". Requires a successful Peek.
  Error Expected(const std::string& what) const;

 private:
  void Advance(std::size_t bytes);
  Result<void> ForEachItem(char opening, char closing, const ElementVisitor& visit);

  TextInput& input_;
  JsonObjectParser parser_{false};
  int depth_ = 0;
  bool follows_return_ = false;
};

}  // namespace firn::transfer
