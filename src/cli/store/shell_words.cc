// SPDX-License-Identifier: Apache-2.0
#include "cli/store/shell_words.h"

#include <cstddef>
#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/common/notation.h"

namespace firn::cli {
namespace {

// Returns the length of the JSON object or array with which `text` starts, or 0. A backslash
// outside a string shows that the text is escaped instead, as in {\"a\":1}.
std::size_t LengthOfJson(std::string_view text) {
  if (!text.starts_with('{') && !text.starts_with('[')) {
    return 0;
  }
  std::size_t depth = 0;
  bool is_string = false;
  for (std::size_t at = 0; at < text.size(); at += text[at] == '\\' ? 2U : 1U) {
    const char byte = text[at];
    if (byte == '\\' && !is_string) {
      return 0;
    }
    is_string = is_string != (byte == '"');
    depth += !is_string && (byte == '{' || byte == '[') ? 1 : 0;
    if (!is_string && (byte == '}' || byte == ']') && --depth == 0) {
      return at + 1;
    }
  }
  return 0;
}

bool StartsLikeJson(std::string_view text) {
  const std::string_view inside = text::TrimLeft(text, "{[ \t");
  return inside.size() < text.size() && inside.starts_with('"');
}

// Whether `rest` starts with the end of a word. `quote` is empty for a word without quotes.
bool IsEndOfWord(std::string_view rest, std::string_view quote) {
  return rest.starts_with(quote) &&
         (rest.size() == quote.size() || rest[quote.size()] == ' ' || rest[quote.size()] == '\t');
}

// Removes the first word from `line`, which must start with it, and returns the word's bytes.
Result<std::string> TakeShellWord(std::string_view& line, bool has_confirmed_escapes) {
  const std::string_view quote = line.substr(0, line[0] == '"' || line[0] == '\'' ? 1 : 0);
  line.remove_prefix(quote.size());
  const std::string_view json = line.substr(0, LengthOfJson(line));
  if (!json.empty() && IsEndOfWord(line.substr(json.size()), quote)) {
    line.remove_prefix(json.size() + quote.size());
    return std::string(json);
  }
  if (json.empty() && quote.empty() && StartsLikeJson(line)) {
    return Error{ErrorCode::kInvalidArgument, "the JSON does not end on this line"};
  }
  std::string word;
  for (; !IsEndOfWord(line, quote); line.remove_prefix(1)) {
    if (line.empty()) {
      return Error{ErrorCode::kInvalidArgument, "unterminated quote"};
    }
    if (line[0] == '\\' && line.size() > 1) {
      line.remove_prefix(1);
      word += line[0] == '"' || line[0] == '\'' || line[0] == ' ' ? "" : "\\";
    }
    word += line[0];
  }
  line.remove_prefix(quote.size());
  if (const std::string_view escape = FindEscape(word, has_confirmed_escapes ? "" : "ntr0");
      !escape.empty()) {
    return Error{
        ErrorCode::kInvalidArgument,
        std::string(escape) + R"( may be an escape or text: write \\ for a backslash, or \x)" +
            Write(Notation::kHex, Read(Notation::kEscaped, escape).value()) + " for the byte"};
  }
  return Read(Notation::kEscaped, word);
}

}  // namespace

Result<std::vector<std::string>> SplitShellLine(std::string_view line, bool has_confirmed_escapes) {
  std::vector<std::string> words;
  while (!(line = text::TrimLeft(line, " \t")).empty()) {
    FIRN_TRY_ASSIGN(std::string word, TakeShellWord(line, has_confirmed_escapes));
    words.push_back(std::move(word));
  }
  return words;
}

std::string ShellText(std::string_view bytes) {
  const auto is_json = [](std::string_view word) {
    return !word.empty() && LengthOfJson(word) == word.size();
  };
  std::string escaped = Write(Notation::kEscaped, bytes);
  if (is_json(bytes) && FindEscape(escaped, "x").empty()) {
    return std::string(bytes);
  }
  if (is_json(escaped)) {  // Its escapes would be stored as typed.
    escaped.replace(0, 1, "\\x" + Write(Notation::kHex, bytes.substr(0, 1)));
  }
  return escaped;
}

}  // namespace firn::cli
