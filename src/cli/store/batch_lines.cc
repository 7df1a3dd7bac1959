// SPDX-License-Identifier: Apache-2.0
#include "cli/store/batch_lines.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/utf8.h"
#include "cli/common/input.h"
#include "cli/common/json_output.h"

namespace firn::cli {

namespace {

constexpr std::string_view kWhitespace = " \t\r";

Error BadLine(const std::string& what) { return {ErrorCode::kInvalidArgument, what}; }

// Removes and returns the next word.
std::string_view NextWord(std::string_view& line) {
  const std::size_t start = std::min(line.find_first_not_of(kWhitespace), line.size());
  const std::size_t end = std::min(line.find_first_of(kWhitespace, start), line.size());
  const std::string_view word = line.substr(start, end - start);
  line.remove_prefix(end);
  return word;
}

std::string_view FirstWord(std::string_view line) { return NextWord(line); }

bool IsOperation(std::string_view word) { return word == "put" || word == "del"; }

bool IsEntry(std::string_view line) { return std::count(line.begin(), line.end(), '\t') == 1; }

// Escapes the first character of a key that would parse as an operation or a blank line.
std::string KeyText(Notation notation, std::string_view key) {
  std::string text = Write(notation, key);
  const std::string_view word = FirstWord(text);
  if (word.empty() || IsOperation(word)) {
    text.replace(0, 1, "\\x" + Write(Notation::kHex, text.substr(0, 1)));
  }
  return text;
}

class BatchParser {
 public:
  explicit BatchParser(const LineFormat& format) : format_(format) {}

  Result<BatchInput> Parse(InputLines& lines) &&;

 private:
  enum class Kind : std::uint8_t { kUnknown, kOperations, kEntries };

  Result<void> ReadLine(std::string_view line);
  Result<void> ReadOperation(std::string_view line);
  Result<void> ReadEntry(std::string_view line);
  Result<void> ReadJson(std::string_view line);
  Result<void> SetKind(Kind kind);
  BatchLine& Add() { return operations_.emplace_back(BatchLine{.line = number_}); }
  Result<std::string> Decode(std::string_view text) const;

  const LineFormat format_;
  Kind kind_ = Kind::kUnknown;
  std::size_t number_ = 0;
  // Comments, or entries whose keys begin with #, with their line numbers.
  std::vector<std::pair<std::size_t, std::string>> ambiguous_;
  std::vector<BatchLine> operations_;
};

// Literal text cannot represent a newline, so by default it is parsed as escaped text. \xNN is
// hardly an accident, and neither is \\ in the format of `firn scan`.
Result<std::string> BatchParser::Decode(std::string_view text) const {
  if (format_.notation != Notation::kLiteral || format_.keeps_backslashes) {
    return Read(format_.notation, text);
  }
  const std::string_view escape = FindEscape(text, kind_ == Kind::kEntries ? "ntr0" : "ntr0\\");
  if (!escape.empty()) {
    return BadLine(std::string(escape) +
                   " may be an escape or text: pass --literal to keep backslashes, or --escaped to "
                   "decode them");
  }
  for (std::size_t at = 0; at < text.size();) {
    if (!TakeCodePoint(text, at)) {
      return BadLine(
          "the text is not UTF-8: save it as UTF-8, or pass --literal to keep its bytes");
    }
  }
  Result<std::string> bytes = Read(Notation::kEscaped, text);
  return bytes ? std::move(bytes) : BadLine(bytes.error().context + ", or pass --literal");
}

Result<void> BatchParser::SetKind(Kind kind) {
  if (kind_ != Kind::kUnknown && kind_ != kind) {
    return BadLine(kind == Kind::kEntries
                       ? "expected 'put KEY VALUE' or 'del KEY'"
                       : "cannot mix operations with 'firn scan' output (KEY, tab, VALUE)");
  }
  kind_ = kind;
  const auto ambiguous = std::exchange(ambiguous_, {});
  if (kind == Kind::kEntries) {
    const std::size_t current = number_;
    for (const auto& [number, line] : ambiguous) {
      number_ = number;
      FIRN_TRY(ReadEntry(line));
    }
    number_ = current;
  }
  return {};
}

Result<void> BatchParser::ReadEntry(std::string_view line) {
  const std::size_t tab = line.find('\t');
  BatchLine& put = Add();
  FIRN_TRY_ASSIGN(put.key, Decode(line.substr(0, tab)));
  FIRN_TRY_ASSIGN(put.value, Decode(line.substr(tab + 1)));
  return {};
}

Result<void> BatchParser::ReadJson(std::string_view line) {
  const JsonView json = JsonView::Parse(line);
  if (!json.exists()) {
    return BadLine("invalid JSON");
  }
  BatchLine& put = Add();
  FIRN_TRY_ASSIGN(put.key, TakeBytes(json, "key", format_.notation));
  FIRN_TRY_ASSIGN(put.value, TakeBytes(json, "value", format_.notation));
  return {};
}

// "put KEY VALUE" or "del KEY".
Result<void> BatchParser::ReadOperation(std::string_view line) {
  const std::string_view verb = NextWord(line);
  const std::string_view key = NextWord(line);
  if (!IsOperation(verb) || key.empty()) {
    return BadLine("expected 'put KEY VALUE' or 'del KEY'");
  }
  BatchLine& operation = Add();
  operation.is_delete = verb == "del";
  FIRN_TRY_ASSIGN(operation.key, Decode(key));
  if (!operation.is_delete) {
    const std::string_view value = NextWord(line);
    if (value.empty() && !format_.allows_empty) {  // This is what a failed producer leaves.
      return BadLine("the put has no value: pass --allow-empty to store an empty one");
    }
    FIRN_TRY_ASSIGN(operation.value, Decode(value));
  }
  if (!NextWord(line).empty()) {
    return BadLine(format_.keeps_backslashes
                       ? "too many arguments; for spaces in keys and values, write KEY, tab, VALUE"
                       : "too many arguments; escape spaces in keys and values as \\x20");
  }
  return {};
}

Result<void> BatchParser::ReadLine(std::string_view line) {
  line.remove_suffix(line.ends_with('\r') ? 1 : 0);
  const std::string_view word = FirstWord(line);
  if (word.empty()) {
    return {};
  }
  if (word.front() == '#') {
    if (IsEntry(line) && kind_ == Kind::kEntries) {
      return ReadEntry(line);
    }
    if (IsEntry(line) && kind_ == Kind::kUnknown) {
      ambiguous_.emplace_back(number_, line);
    }
    return {};
  }
  if (format_.is_json && word.front() == '{') {
    FIRN_TRY(SetKind(Kind::kEntries));
    return ReadJson(line);
  }
  if (!IsOperation(word) && IsEntry(line)) {
    FIRN_TRY(SetKind(Kind::kEntries));
    return ReadEntry(line);
  }
  FIRN_TRY(SetKind(Kind::kOperations));
  return ReadOperation(line);
}

Result<BatchInput> BatchParser::Parse(InputLines& lines) && {
  while (true) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> line, lines.Next());
    if (!line) {
      break;
    }
    ++number_;
    if (const Result<void> read = ReadLine(*line); !read) {
      const bool has_inner_cr = line->find('\r') < line->size() - 1;
      return Error{read.error().code,
                   "line " + std::to_string(number_) + ": " + read.error().context +
                       (has_inner_cr ? "; if lines end in CR alone, save them with LF" : "")};
    }
  }
  if (lines.may_be_truncated() && !format_.may_lack_last_line_end) {
    return BadLine("line " + std::to_string(number_) +
                   " has no line end, and may be truncated: pass --no-final-newline if it is "
                   "complete");
  }
  if (!ambiguous_.empty()) {
    return BadLine("all lines look like comments; for keys that start with #, use --hex");
  }
  return BatchInput{.operations = std::move(operations_),
                    .is_scan_output = kind_ == Kind::kEntries};
}

}  // namespace

std::string EntryLine(const LineFormat& format, const v1::KeyValue& entry) {
  if (format.is_json) {
    JsonObject json;
    AddBytes(json, "key", entry.key(), format.notation);
    AddBytes(json, "value", entry.value(), format.notation);
    return JsonLine(json);
  }
  return KeyText(format.notation, entry.key()) + "\t" + Write(format.notation, entry.value()) +
         "\n";
}

Result<BatchInput> ReadBatchLines(InputLines& lines, const LineFormat& format) {
  return BatchParser(format).Parse(lines);
}

}  // namespace firn::cli
