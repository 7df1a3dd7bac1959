// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/json_reader.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/transfer/json_advice.h"
#include "cli/transfer/json_columns.h"
#include "cli/transfer/json_cursor.h"
#include "cli/transfer/json_row.h"
#include "firn/limits.h"

namespace firn::transfer {
namespace {

class JsonReader {
 public:
  JsonReader(TextInput& input, const InputOptions& options, RecordSink& sink)
      : input_(input), options_(options), cursor_(input), rows_(options, sink) {}

  Result<void> Run() {
    FIRN_TRY_ASSIGN(const char first, cursor_.Peek());
    const Origin start = input_.origin();
    bool has_lines = false;
    if (first != '[' && !options_.array_field && !options_.transposes && !options_.reads_members) {
      FIRN_TRY_ASSIGN(const std::size_t length, BufferFirstLine());
      has_lines = IsJsonLines(length);
    }
    FIRN_TRY(has_lines ? ReadLines() : ReadSequence());
    if (objects_ == 1 && !advice_.empty()) {
      return BadInput(start.Describe() + ": the whole file would be one row; " + advice_ +
                      "; if it is a row, add --format jsonl");
    }
    return {};
  }

 private:
  static constexpr std::size_t kNextBytes = 64;

  // Returns its length. Also buffers the start of the next line. Stops early at a second object.
  Result<std::size_t> BufferFirstLine() {
    while (input_.text().find_first_of("\r\n") == std::string_view::npos && !input_.reaches_end()) {
      if (!IsJsonLines(input_.text().size())) {
        return input_.text().size();
      }
      FIRN_TRY(RefuseWholeTable());
      FIRN_TRY(input_.ReadMore());
    }
    const std::size_t length = std::min(input_.text().find_first_of("\r\n"), input_.text().size());
    FIRN_TRY(input_.Fill(length + kNextBytes));
    return length;
  }

  // Stops at a first object that is too large to be a value, before it fills the memory.
  Result<void> RefuseWholeTable() const {
    if (input_.text().size() <= kValueBytesMax || options_.value_field) {
      return {};
    }
    const std::string advice = AdviceForWholeTable(input_.text());
    return advice.empty() ? Result<void>()
                          : input_.Locate(BadInput("the object is too large for a row; " + advice));
  }

  // In JSON Lines, reading can continue after any bad line. So a first line that is incomplete
  // counts as one of those if another object follows it.
  bool IsJsonLines(std::size_t first_line_bytes) const {
    const std::string_view line = text::Trim(input_.text().substr(0, first_line_bytes));
    const std::string_view rest = text::TrimLeft(input_.text().substr(first_line_bytes), "\r\n");
    const std::optional<std::size_t> length = *MeasureJsonValue(line);
    if (!line.starts_with('{') || length) {
      return !line.starts_with('{') || !text::Trim(line.substr(*length)).starts_with('{');
    }
    return rest.empty() || (rest.starts_with('{') && !line.ends_with('['));
  }

  // Lines end in CR only if the first one does. Otherwise a CR is white space.
  char LineEnd() const {
    const std::string_view text = input_.text();
    const std::string_view end = text.substr(std::min(text.find_first_of("\r\n"), text.size()), 3);
    return end.starts_with('\r') && !end.contains('\n') ? '\r' : '\n';
  }

  // Unless bad rows are set aside, a line that only seems complete stops the load anyway.
  bool IsOpenObject(std::string_view line) const {
    return line.starts_with('{') && (!line.ends_with('}') || options_.set_aside) &&
           !MeasureJsonValue(line).value_or(0);
  }

  // Otherwise the line is a bad row. The lines of a pretty-printed object must not pass for rows.
  static bool ContinuesObject(std::string_view line, std::string_view rest) {
    return rest.find_first_of(" \t\"}],") == 0 ||
           (line.find_last_of("[:,") == line.size() - 1 && !rest.empty());
  }

  Result<void> ReadLines() {
    const char line_end = LineEnd();
    rows_.IgnoreReturns();
    while (!input_.text().empty() || !input_.reaches_end()) {
      input_.SkipMarks();
      const std::string_view text = input_.text();
      const std::size_t length = std::min(text.find(line_end), text.size());
      const std::string_view line = text::Trim(text.substr(0, length));
      const bool is_open = IsOpenObject(line);
      if (length + (is_open ? 2 : 0) >= text.size() && !input_.reaches_end()) {
        FIRN_TRY(input_.ReadMore());
        continue;
      }
      if (is_open && ContinuesObject(line, text.substr(std::min(length + 1, text.size())))) {
        return ReadSequence();
      }
      FIRN_TRY(ReadLine(line, length < text.size()));
      input_.Consume(std::min(length + 1, text.size()), 1);
    }
    return {};
  }

  Result<void> ReadLine(std::string_view line, bool has_line_end) {
    if (line.empty()) {
      return {};
    }
    // A truncated file lacks more than this row, so setting the row aside would hide the loss.
    if (!has_line_end && line.starts_with('{') && !MeasureJsonValue(line).value_or(0)) {
      return input_.Locate(BadInput(kJsonLineEndsEarly));
    }
    return ReadObject(line, input_.origin());
  }

  // For an object that was loaded whole, or that is no dump. Any of those may map keys to values.
  static std::string AdviceWithMembers(std::string_view object) {
    const std::string advice = AdviceForWholeTable(object);
    return advice.ends_with(kMembersAdvice)
               ? advice
               : advice + (advice.empty() ? "" : "; ") + kMembersAdvice;
  }

  // Reads an object that is not within an array.
  Result<void> ReadObject(std::string_view object, const Origin& origin) {
    const bool is_first = ++objects_ == 1;
    Result<void> read = rows_.Read(object, origin);
    if (read) {
      if (is_first && options_.numbers_rows && !options_.is_json_lines) {
        const bool names_field = options_.has_row_keys() || options_.value_field;
        advice_ = names_field ? AdviceForWholeTable(object) : AdviceWithMembers(object);
      }
      return {};
    }
    Error error = std::move(read).error();
    if (is_first) {
      const std::string advice = error.context.starts_with(kNotADump) ? AdviceWithMembers(object)
                                                                      : AdviceForWholeTable(object);
      error.context += advice.empty() ? "" : "; " + advice;
    }
    return options_.RejectRow(origin, error, object);
  }

  Result<void> ReadSequence() {
    while (true) {
      FIRN_TRY_ASSIGN(const bool has_more, cursor_.HasMore());
      if (!has_more) {
        return {};
      }
      FIRN_TRY(ReadDocument());
    }
  }

  Result<void> ReadDocument() {
    if (options_.transposes) {
      return ReadJsonColumns(cursor_, options_, rows_);
    }
    if (options_.array_field) {
      return ReadArrayField();
    }
    if (options_.reads_members) {
      return ReadMembers();
    }
    FIRN_TRY_ASSIGN(const char first, cursor_.Peek());
    if (first != '{') {
      return first == '[' ? ReadArray() : cursor_.Expected("a JSON object or array");
    }
    FIRN_TRY(objects_ == 0 ? BufferFirstObject() : Result<void>());
    Origin origin = input_.origin();
    FIRN_TRY_ASSIGN(const std::string_view object, cursor_.TakeValue());
    origin.item = origin.line == input_.line() ? objects_ + 1 : 0;
    return ReadObject(object, origin);
  }

  Result<void> BufferFirstObject() {
    while (!input_.reaches_end() && !MeasureJsonValue(input_.text()).value_or(0)) {
      FIRN_TRY(RefuseWholeTable());
      FIRN_TRY(input_.ReadMore());
    }
    return {};
  }

  Result<void> ReadArray() {
    FIRN_TRY_ASSIGN(const char first, cursor_.Peek());
    if (first == '{') {
      return BadInput(cursor_.Expected("a JSON array").context + "; " + kMembersAdvice);
    }
    if (has_scalar_row_ && !options_.array_field) {
      return input_.Locate(
          BadInput("another array begins: if each array is a row, enclose them with 'jq -s .'; if "
                   "each element is a row, join them with 'jq -s add'"));
    }
    std::uint64_t items = 0;
    return cursor_.ForEachElement([&] { return ReadItem("", ++items); });
  }

  Result<void> ReadMembers() {
    std::uint64_t items = 0;
    return cursor_.ForEachMember([&](const std::string& name) { return ReadItem(name, ++items); });
  }

  // `name` has its quotes, and is empty for an element of an array.
  Result<void> ReadItem(const std::string& name, std::uint64_t item) {
    Origin origin = input_.origin();
    origin.item = item;
    FIRN_TRY_ASSIGN(const std::string_view value, cursor_.TakeValue());
    const Result<void> read =
        name.empty() ? rows_.ReadElement(value, origin) : rows_.ReadMember(name, value, origin);
    if (!read) {
      return options_.RejectRow(origin, read.error(),
                                (name.empty() ? name : name + ":") + std::string(value));
    }
    has_scalar_row_ = has_scalar_row_ || (value.front() != '{' && value.front() != '[');
    return {};
  }

  Result<void> ReadArrayField() {
    const Origin origin = input_.origin();
    std::string advice;
    if (arrays_ == 0) {
      FIRN_TRY(input_.Fill(kSurveyedJsonBytes + 1));
      advice = AdviceForWholeTable(input_.text());
    }
    const std::uint64_t arrays_before = arrays_;
    FIRN_TRY(ReadArraysAt(*options_.array_field));
    if (arrays_ == arrays_before) {
      return BadInput(origin.Describe() + ": the object has no field " +
                      Quoted(*options_.array_field) + (advice.empty() ? "" : "; " + advice));
    }
    return {};
  }

  // A name may itself contain dots.
  Result<void> ReadArraysAt(std::string_view path) {
    return cursor_.ForEachMember([&](const std::string& quoted) -> Result<void> {
      FIRN_TRY_ASSIGN(const std::string name, cursor_.Decode(quoted));
      if (name == path) {
        ++arrays_;
        return options_.reads_members ? ReadMembers() : ReadArray();
      }
      FIRN_TRY_ASSIGN(const char first, cursor_.Peek());
      return first == '{' && path.starts_with(name + ".")
                 ? ReadArraysAt(path.substr(name.size() + 1))
                 : cursor_.SkipValue();
    });
  }

  TextInput& input_;
  const InputOptions& options_;
  JsonCursor cursor_;
  JsonRowReader rows_;
  std::uint64_t objects_ = 0;
  std::uint64_t arrays_ = 0;
  bool has_scalar_row_ = false;
  std::string advice_;  // For a first object that was loaded.
};

}  // namespace

Result<void> ReadJson(TextInput& input, const InputOptions& options, RecordSink& sink) {
  return JsonReader(input, options, sink).Run();
}

}  // namespace firn::transfer
