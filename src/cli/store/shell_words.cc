// SPDX-License-Identifier: Apache-2.0
#include "cli/store/shell_words.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cli/common/notation.h"

namespace firn::cli {
namespace {

class WordSplitter {
 public:
  enum class Words : bool { kPlain, kAlsoVerbatim };

  WordSplitter(std::string_view line, Words words) : line_(line), words_(words) {}

  Result<ShellLine> Split() && {
    while ((at_ = line_.find_first_not_of(" \t", at_)) != kNone) {
      FIRN_TRY_ASSIGN(const bool is_verbatim,
                      words_ == Words::kAlsoVerbatim ? TakeVerbatim() : Result<bool>(false));
      if (!is_verbatim) {
        FIRN_TRY(TakePlain());
      }
    }
    return std::move(split_);
  }

 private:
  static constexpr std::size_t kNone = std::string_view::npos;

  bool IsBlank(std::size_t at) const {
    return at >= line_.size() || line_[at] == ' ' || line_[at] == '\t';
  }

  // Returns the end of the brackets that open at `start`, or kNone.
  std::size_t EndOfJson(std::size_t start) const {
    if (start >= line_.size() || (line_[start] != '{' && line_[start] != '[')) {
      return kNone;
    }
    std::size_t depth = 0;
    bool is_string = false;
    for (std::size_t at = start; at < line_.size(); at += line_[at] == '\\' ? 2U : 1U) {
      const char byte = line_[at];
      is_string = is_string != (byte == '"');
      depth += !is_string && (byte == '{' || byte == '[') ? 1 : 0;
      if (!is_string && (byte == '}' || byte == ']') && --depth == 0) {
        return at + 1;
      }
    }
    return kNone;
  }

  // The closing quote is the first that ends a word. Apostrophes in JSON do not count.
  Result<bool> TakeSingleQuoted() {
    const std::size_t json_end = EndOfJson(at_ + 1);
    std::size_t end = line_.find('\'', json_end == kNone ? at_ + 1 : json_end);
    while (end != kNone && !IsBlank(end + 1)) {
      end = line_.find('\'', end + 1);
    }
    if (end == kNone) {
      return false;
    }
    split_.words.emplace_back(line_.substr(at_ + 1, end - at_ - 1));
    at_ = end + 1;
    return true;
  }

  // Brackets without quotes or spaces, as in a key, are a plain word on every line.
  Result<bool> TakeVerbatim() {
    if (line_[at_] == '\'') {
      return TakeSingleQuoted();
    }
    const std::size_t end = EndOfJson(at_);
    const std::string_view text = line_.substr(at_, end - at_);
    const std::size_t first = text.find_first_not_of("{[ \t");
    if (end == kNone && first != kNone && first > 0 && text[first] == '"') {
      return Error{ErrorCode::kInvalidArgument, "the JSON does not end on this line"};
    }
    if (end == kNone || !IsBlank(end) || text.find_first_of("\" \t") == kNone) {
      return false;
    }
    split_.words.emplace_back(text);
    at_ = end;
    return true;
  }

  // Quoting may start mid-word, and \" is a literal quote.
  Result<void> TakePlain() {
    const std::size_t start = at_;
    std::string word;
    bool is_quoted = false;
    for (; at_ < line_.size() && (is_quoted || !IsBlank(at_)); ++at_) {
      const char byte = line_[at_];
      if (byte == '\\' && at_ + 1 < line_.size()) {
        const char next = line_[++at_];
        word.append(next == '"' || next == ' ' ? "" : "\\").push_back(next);
      } else if (byte == '"') {
        is_quoted = !is_quoted;
        const bool opens_json =
            is_quoted && at_ > start && (line_[at_ - 1] == '[' || line_[at_ - 1] == '{');
        if (opens_json || (at_ > 0 && !IsBlank(at_ - 1) && !IsBlank(at_ + 1))) {
          split_.has_lost_quotes = true;
          Warn("quotes within a word are removed; write \\\" for a quote");
        }
      } else {
        word.push_back(byte);
      }
    }
    if (is_quoted) {
      return Error{ErrorCode::kInvalidArgument, "unterminated quote"};
    }
    if (const auto escape = FindEscape(line_.substr(start, at_ - start), "ntr0"); !escape.empty()) {
      Warn(std::string(escape) + " is read as an escape; write \\\\ for a backslash");
    }
    FIRN_TRY_ASSIGN(std::string bytes, Read(Notation::kEscaped, word));
    split_.words.push_back(std::move(bytes));
    return {};
  }

  void Warn(const std::string& text) {
    if (std::ranges::count(split_.warnings, text) == 0) {
      split_.warnings.push_back(text);
    }
  }

  const std::string_view line_;
  const Words words_;
  std::size_t at_ = 0;
  ShellLine split_;
};

}  // namespace

// Scripts rely on the plain reading, in which a single quote is a character like any other.
Result<ShellLine> SplitShellLine(std::string_view line,
                                 const std::function<bool(const std::vector<std::string>&)>& fits) {
  Result<ShellLine> plain = WordSplitter(line, WordSplitter::Words::kPlain).Split();
  Result<ShellLine> verbatim = WordSplitter(line, WordSplitter::Words::kAlsoVerbatim).Split();
  if (!plain || plain->has_lost_quotes || !fits(plain->words)) {
    return verbatim;
  }
  if (verbatim && verbatim->words != plain->words && line.contains('\'')) {
    plain->warnings.emplace_back(
        "the single quotes are part of the text here; to omit them, use double quotes or none");
  }
  return plain;
}

}  // namespace firn::cli
