// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/file_reader.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/transfer/json_cursor.h"
#include "cli/transfer/json_reader.h"
#include "cli/transfer/table_reader.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kSniffedBytes = 4096;

// A table's first column may be called "[id]", so a bracket alone is not enough.
bool LooksLikeJson(std::string_view text) {
  const std::string_view inside = text.starts_with('[') ? text::Trim(text.substr(1)) : text;
  return inside.starts_with('{') || text.starts_with("[]") || inside == "]";
}

// The value may continue after `text`.
bool MayBeginJsonValue(std::string_view text) {
  if (text.empty() || text.starts_with('{') || text.starts_with('"')) {
    return true;
  }
  const std::size_t bytes = MeasureJsonValue(text).value_or(0).value_or(text.size());
  return bytes > 0 && JsonObjectParser(false).ParseValue(text.substr(0, bytes)).has_value();
}

// Whether `text` begins like an array of scalars or arrays, and unlike the title "[2024] Sales".
bool LooksLikeJsonValues(std::string_view text) {
  if (!text.starts_with('[') || !MayBeginJsonValue(text::TrimLeft(text, "[], \t\r\n"))) {
    return false;
  }
  const std::string_view rest = text::TrimLeft(
      text.substr(MeasureJsonValue(text).value_or(0).value_or(text.size())), " \r\n");
  return rest.empty() || rest.starts_with('[');
}

const char* GivenJsonFlag(const InputOptions& options) {
  return options.transposes      ? "--transpose"
         : options.array_field   ? "--array"
         : options.reads_members ? "--members"
                                 : nullptr;
}

const char* GivenTableFlag(const InputOptions& options) {
  const std::pair<bool, const char*> flags[] = {
      {options.separator.has_value(), "--separator"},
      {!options.columns.empty(), "--columns"},
      {options.header_rows > 0, "--header-rows"},
      {options.has_quotes == true, "--quotes"},
      {options.has_quotes == false, "--no-quotes"},
      {options.escapes == Escapes::kAll, "--unescape"},
      {options.escapes == Escapes::kQuotes, "--unescape-quotes"},
      {options.escapes == Escapes::kNone, "--keep-backslashes"},
      {options.null_text.has_value(), "--null"},
      {options.has_guards.has_value(), "--apostrophes"},
      {options.comment.has_value(), "--comment"},
      {options.pads_rows, "--pad-rows"},
      {options.may_lack_last_line_end, "--no-final-newline"},
      {options.trims, "--trim"}};
  const auto* given = std::ranges::find(flags, true, &std::pair<bool, const char*>::first);
  return given == std::end(flags) ? nullptr : given->second;
}

// An empty file is what a failed export leaves.
Error EmptyFile(const std::string& name, const InputOptions& options) {
  return BadInput(name + " is empty" +
                  (options.skipped_lines > 0               ? " after --skip"
                   : !options.comment.value_or("").empty() ? " without its comments"
                   : options.is_dump()
                       ? ", as after a failed dump: if the store may be empty, dump it with "
                         "--mark-empty"
                       : ""));
}

// Consumes the lines of --skip, and then blank lines and comments. Returns the last line of --skip.
Result<std::string> SkipToContent(TextInput& input, const InputOptions& options) {
  const std::string comment = options.comment.value_or("");
  std::string skipped;
  while (true) {
    do {
      FIRN_TRY(input.Fill(kSniffedBytes));
    } while (input.SkipMarks());
    const std::string_view text = input.text();
    if (text.empty()) {
      return EmptyFile(std::string(input.origin().file), options);
    }
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    if (input.line() <= options.skipped_lines) {
      skipped = line;
    } else if (!text::Trim(line).empty() && (comment.empty() || !line.starts_with(comment))) {
      return skipped;
    }
    FIRN_TRY(input.SkipLine());
  }
}

}  // namespace

Result<void> ReadRecords(const std::string& name, ByteSource source, const InputOptions& options,
                         RecordSink& sink) {
  FIRN_TRY_ASSIGN(TextInput input,
                  TextInput::Open(name, std::move(source), options.encoding, options.memory_bytes));
  FIRN_TRY_ASSIGN(const std::string skipped_line, SkipToContent(input, options));
  // The NUL of a line end in UTF-16LE follows it.
  const std::string_view start = input.text().substr(0, kSniffedBytes);
  const std::string_view line = start.substr(0, std::min(start.find('\n'), start.size()) + 2);
  if (const Result<void> checked = RejectNul(line, options); !checked) {
    return input.Locate(checked.error());
  }
  const bool is_json = options.format ? options.format == FileFormat::kJsonLines
                                      : LooksLikeJson(text::Trim(input.text())) ||
                                            (GivenTableFlag(options) == nullptr &&
                                             LooksLikeJsonValues(text::Trim(start)));
  if (const char* flag = GivenJsonFlag(options); !is_json && flag != nullptr) {
    return BadInput(name + " is read as CSV or TSV, but " + flag +
                    " is for JSON: remove it, or add --format json");
  }
  if (const char* flag = GivenTableFlag(options); is_json && flag != nullptr) {
    return BadInput(name + " is read as JSON, but " + flag +
                    " is for CSV and TSV: remove it, or add --format csv");
  }
  return is_json ? ReadJson(input, options, sink) : ReadTable(input, skipped_line, options, sink);
}

}  // namespace firn::transfer
