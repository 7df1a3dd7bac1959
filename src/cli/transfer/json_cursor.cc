// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/json_cursor.h"

#include <algorithm>

#include "base/check.h"
#include "base/saved_text.h"

namespace firn::transfer {
namespace {

constexpr const char* kJsonEndsEarly =
    "invalid JSON: the file ends within an array or an object, and may be truncated";

// The index of the quote or line feed that ends the string at `at`, or else at least text.size().
std::size_t EndOfJsonString(std::string_view text, std::size_t at) {
  ++at;
  while (at < text.size() && text[at] != '"' && text[at] != '\n') {
    at += text[at] == '\\' ? 2 : 1;
  }
  return at;
}

}  // namespace

Result<std::optional<std::size_t>> MeasureJsonValue(std::string_view text) {
  using Length = std::optional<std::size_t>;
  if (text.substr(0, 1).find_first_of("{[\"") != 0) {
    const std::size_t end = text.find_first_of(",:{}[]\" \t\r\n");
    return end == std::string_view::npos ? Length() : Length(end);
  }
  std::size_t depth = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    switch (text[at]) {
      case '{':
      case '[': ++depth; continue;
      case '}':
      case ']': --depth; break;
      case '"': at = EndOfJsonString(text, at); break;
      default: continue;
    }
    if (at < text.size() && text[at] == '\n') {
      return BadInput("invalid JSON: a string does not end on its line");
    }
    if (at < text.size() && depth == 0) {
      return Length(at + 1);
    }
  }
  return Length();
}

void JsonCursor::Advance(std::size_t bytes) {
  if (bytes == 0) {
    return;
  }
  const std::string_view text = input_.text().substr(0, bytes);
  input_.Consume(bytes, CountLineEnds(text) - (follows_return_ && text.front() == '\n' ? 1 : 0));
  follows_return_ = text.back() == '\r';
}

Result<bool> JsonCursor::HasMore() {
  while (true) {
    FIRN_TRY(input_.Fill(kByteOrderMark.size()));
    const std::string_view text = input_.text();
    // Files that were concatenated have a mark before each part.
    const std::size_t skipped = depth_ == 0 && text.starts_with(kByteOrderMark)
                                    ? kByteOrderMark.size()
                                    : std::min(text.find_first_not_of(" \t\r\n"), text.size());
    if (skipped == 0) {
      return !text.empty();
    }
    Advance(skipped);
  }
}

Result<char> JsonCursor::Peek() {
  FIRN_TRY_ASSIGN(const bool has_more, HasMore());
  if (!has_more) {
    return input_.Locate(BadInput(kJsonEndsEarly));
  }
  return input_.text().front();
}

Error JsonCursor::Expected(const std::string& what) const {
  constexpr std::size_t kShownBytes = 20;
  if (const Result<void> filled = input_.Fill(kShownBytes); !filled) {
    return filled.error();
  }
  const std::string_view text = input_.text().substr(0, kShownBytes);
  return input_.Locate(BadInput("expected " + what + ", but found " +
                                Quoted(text.substr(0, text.find_first_of("\r\n")))));
}

Result<std::string_view> JsonCursor::TakeValue() {
  FIRN_TRY(Peek());
  while (true) {
    const std::string_view text = input_.text();
    const Result<std::optional<std::size_t>> length = MeasureJsonValue(text);
    if (!length) {
      return input_.Locate(length.error());
    }
    if (*length == std::size_t{0}) {
      return Expected("a JSON value");
    }
    if (length->has_value()) {
      Advance(**length);
      return text.substr(0, **length);
    }
    if (input_.reaches_end()) {
      return input_.Locate(BadInput(kJsonEndsEarly));
    }
    FIRN_TRY(input_.ReadMore());
  }
}

Result<std::string> JsonCursor::Decode(std::string_view scalar) {
  const auto fields = parser_.ParseValue(scalar);
  if (!fields) {
    return input_.Locate(fields.error());
  }
  return std::string(fields->front().text);
}

Result<void> JsonCursor::SkipValue() {
  FIRN_TRY_ASSIGN(const char first, Peek());
  if (first == '[') {
    return ForEachElement([this] { return SkipValue(); });
  }
  if (first == '{') {
    return ForEachMember([this](const std::string& /*name*/) { return SkipValue(); });
  }
  FIRN_TRY_ASSIGN(const std::string_view scalar, TakeValue());
  FIRN_TRY(Decode(scalar));
  return {};
}

Result<void> JsonCursor::ForEachItem(char opening, char closing, const ElementVisitor& visit) {
  FIRN_TRY_ASSIGN(char next, Peek());
  if (next != opening) {
    return Expected(opening == '[' ? "a JSON array" : "a JSON object");
  }
  if (++depth_ > kJsonDepthMax) {
    return input_.Locate(
        BadInput("the JSON is nested deeper than " + std::to_string(kJsonDepthMax) + " levels"));
  }
  Advance(1);
  FIRN_TRY_ASSIGN(next, Peek());
  for (bool is_last = next == closing; !is_last;) {
    FIRN_TRY(Peek());
    FIRN_TRY(visit());
    FIRN_TRY_ASSIGN(next, Peek());
    is_last = next == closing;
    if (!is_last && next != ',') {
      return Expected(std::string("a comma or ") + closing);
    }
    Advance(is_last ? 0 : 1);
  }
  Advance(1);
  --depth_;
  return {};
}

Result<void> JsonCursor::ForEachElement(const ElementVisitor& visit) {
  return ForEachItem('[', ']', visit);
}

Result<void> JsonCursor::ForEachMember(const MemberVisitor& visit) {
  std::string name;
  return ForEachItem('{', '}', [&]() -> Result<void> {
    if (input_.text().front() != '"') {
      return Expected("the name of a field");
    }
    FIRN_TRY_ASSIGN(name, TakeValue());
    FIRN_TRY_ASSIGN(const char next, Peek());
    if (next != ':') {
      return Expected("a colon");
    }
    Advance(1);
    FIRN_TRY(Peek());
    return visit(name);
  });
}

}  // namespace firn::transfer
