// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/file_reader.h"

#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/transfer/json_lines_reader.h"
#include "cli/transfer/table_reader.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kSniffedBytes = 4096;

// A table's first column may be called "[id]", so a bracket alone is not enough.
bool LooksLikeJson(std::string_view text) {
  const std::string_view inside = text.starts_with('[') ? text::Trim(text.substr(1)) : text;
  return inside.starts_with('{') || text.starts_with("[]");
}

}  // namespace

Result<void> ReadRecords(const std::string& name, ByteSource source, const InputOptions& options,
                         RecordSink& sink) {
  FIRN_TRY_ASSIGN(TextInput input, TextInput::Open(name, std::move(source), options.encoding));
  while (true) {
    FIRN_TRY(input.Fill(kSniffedBytes));
    const std::string_view text = input.text();
    if (text.empty()) {  // As a failed export leaves it.
      return BadInput(name + " is empty" + (options.skipped_lines > 0 ? " after --skip" : ""));
    }
    if (input.line() > options.skipped_lines &&
        !text::Trim(text.substr(0, text.find_first_of("\r\n"))).empty()) {
      break;
    }
    FIRN_TRY(input.SkipLine());
  }
  const bool is_json = options.format ? options.format == FileFormat::kJsonLines
                                      : LooksLikeJson(text::Trim(input.text()));
  if (!is_json) {
    return ReadTable(input, options, sink);
  }
  if (options.separator || !options.columns.empty() || !options.has_quotes || options.trims) {
    return BadInput(name +
                    " is read as JSON Lines, but --separator, --columns, --no-quotes and --trim "
                    "are for CSV and TSV: remove them, or add --format csv");
  }
  return ReadJsonLines(input, options, sink);
}

}  // namespace firn::transfer
