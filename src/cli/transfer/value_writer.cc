// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/value_writer.h"

#include <algorithm>

#include "base/check.h"
#include "base/text/ascii.h"

namespace firn::transfer {

Result<void> ValueWriter::AddKeyspace(std::string_view name, const KeyspaceOptions& /*options*/) {
  return CheckUnnamed(name, "a list of values");
}

Result<void> ValueWriter::Add(const Record& record) {
  FIRN_TRY(AboutKey(record, AppendLine(record)));
  ++keys_;
  if (buffer_.size() >= kOutputBytes) {
    const std::size_t cut = buffer_.size() - 2;  // Before the brace that closes an object.
    FIRN_TRY(output_(std::string_view(buffer_).substr(0, cut)));
    buffer_.erase(0, cut);
  }
  return {};
}

Result<void> ValueWriter::Finish() { return buffer_.empty() ? Result<void>() : output_(buffer_); }

std::string ValueWriter::Note() const {
  return joined_ == 0 ? ""
                      : "removed the line breaks and indentation of " +
                            Counted(joined_, "JSON object") + "; the fields are unchanged";
}

Result<void> ValueWriter::AppendLine(const Record& record) {
  FIRN_TRY(CheckPermanent(record, options_, "a list of values"));
  const auto is_break = [](char c) { return c == '\n' || c == '\r'; };
  std::string_view rest = record.value;
  if (std::ranges::any_of(rest, is_break)) {
    if (!parser_.FieldsOf(rest)) {
      return BadInput("has a value of several lines: dump without --values");
    }
    ++joined_;
  }
  // JSON has line breaks only between its tokens.
  while (!rest.empty()) {
    const std::string_view line(rest.begin(), std::ranges::find_if(rest, is_break));
    buffer_ += line;
    rest = text::TrimLeft(rest.substr(line.size()), " \t\r\n");
  }
  buffer_ += '\n';
  return {};
}

}  // namespace firn::transfer
