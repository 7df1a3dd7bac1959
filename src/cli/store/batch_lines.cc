// SPDX-License-Identifier: Apache-2.0
#include "cli/store/batch_lines.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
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

// Literal text cannot represent a newline, so by default it is parsed as escaped text. \xNN is
// hardly an accident, and neither is \\ in the format of `firn scan`.
Result<std::string> BatchLines::Decode(std::string_view text) {
  if (format_.notation != Notation::kLiteral || format_.keeps_backslashes) {
    return Read(format_.notation, text);
  }
  const std::string_view escape = FindEscape(text, kind_ == Kind::kEntries ? "ntr0" : "ntr0\\");
  if (!escape.empty() && warning_.empty()) {
    warning_ = "line " + std::to_string(number_) + ": " + std::string(escape) +
               " is read as an escape; pass --literal to keep backslashes, or --escaped to confirm";
  }
  Result<std::string> bytes = Read(Notation::kEscaped, text);
  return bytes ? std::move(bytes) : BadLine(bytes.error().context + ", or pass --literal");
}

Result<void> BatchLines::SetKind(Kind kind) {
  if (kind_ != Kind::kUnknown && kind_ != kind) {
    return BadLine(kind == Kind::kEntries
                       ? "expected 'put KEY VALUE' or 'del KEY'"
                       : "cannot mix operations with 'firn scan' output (KEY, tab, VALUE)");
  }
  kind_ = kind;
  const std::vector<std::string> ambiguous = std::exchange(ambiguous_, {});
  if (kind == Kind::kEntries) {
    for (const std::string& line : ambiguous) {
      FIRN_TRY(ReadEntry(line));
    }
  }
  return {};
}

Result<void> BatchLines::ReadEntry(std::string_view line) {
  const std::size_t tab = line.find('\t');
  v1::Operation::PutOperation& put = *Add().mutable_put();
  FIRN_TRY_ASSIGN(*put.mutable_key(), Decode(line.substr(0, tab)));
  FIRN_TRY_ASSIGN(*put.mutable_value(), Decode(line.substr(tab + 1)));
  return {};
}

Result<void> BatchLines::ReadJson(std::string_view line) {
  const JsonView json = JsonView::Parse(line);
  if (!json.exists()) {
    return BadLine("invalid JSON");
  }
  v1::Operation::PutOperation& put = *Add().mutable_put();
  FIRN_TRY_ASSIGN(*put.mutable_key(), TakeBytes(json, "key", format_.notation));
  FIRN_TRY_ASSIGN(*put.mutable_value(), TakeBytes(json, "value", format_.notation));
  return {};
}

// "put KEY VALUE" or "del KEY".
Result<void> BatchLines::ReadOperation(std::string_view line) {
  const std::string_view verb = NextWord(line);
  const std::string_view key = NextWord(line);
  if (!IsOperation(verb) || key.empty()) {
    return BadLine("expected 'put KEY VALUE' or 'del KEY'");
  }
  v1::Operation& operation = Add();
  if (verb == "put") {
    FIRN_TRY_ASSIGN(*operation.mutable_put()->mutable_key(), Decode(key));
    FIRN_TRY_ASSIGN(*operation.mutable_put()->mutable_value(), Decode(NextWord(line)));
  } else {
    FIRN_TRY_ASSIGN(*operation.mutable_delete_()->mutable_key(), Decode(key));
  }
  if (!NextWord(line).empty()) {
    return BadLine(format_.keeps_backslashes
                       ? "too many arguments; for spaces in keys and values, write KEY, tab, VALUE"
                       : "too many arguments; escape spaces in keys and values as \\x20");
  }
  return {};
}

Result<void> BatchLines::ReadLine(std::string_view line) {
  FIRN_TRY_ASSIGN(line, StripSavedLine(line));
  const std::string_view word = FirstWord(line);
  if (word.empty()) {
    return {};
  }
  if (word.front() == '#') {
    if (IsEntry(line) && kind_ == Kind::kEntries) {
      return ReadEntry(line);
    }
    if (IsEntry(line) && kind_ == Kind::kUnknown) {
      ambiguous_.emplace_back(line);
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

Result<bool> BatchLines::ParseNextLine() {
  FIRN_TRY_ASSIGN(std::optional<std::string> line, lines_.Next());
  if (!line) {
    if (!ambiguous_.empty()) {
      return BadLine("all lines look like comments; for keys that start with #, use --hex");
    }
    return false;
  }
  ++number_;
  if (const Result<void> read = ReadLine(*line); !read) {
    const bool has_inner_cr = line->find('\r') < line->size() - 1;
    return Error{read.error().code,
                 "line " + std::to_string(number_) + ": " + read.error().context +
                     (has_inner_cr ? "; if lines end in CR alone, save them with LF" : "")};
  }
  return true;
}

Result<v1::BatchWriteRequest> BatchLines::Next() {
  constexpr std::size_t kFrameBytes = 8;  // Encoding overhead per operation.
  v1::BatchWriteRequest batch;
  std::size_t bytes = 0;
  while (true) {
    for (; !pending_.empty(); pending_.pop_front()) {
      bytes += pending_.front().ByteSizeLong() + kFrameBytes;
      const bool is_full = batch.operations_size() == limits_.operations || bytes > limits_.bytes;
      if (is_full && batch.operations_size() > 0) {
        return batch;
      }
      *batch.add_operations() = std::move(pending_.front());
    }
    FIRN_TRY_ASSIGN(const bool has_more, ParseNextLine());
    if (!has_more) {
      return batch;
    }
  }
}

}  // namespace firn::cli
