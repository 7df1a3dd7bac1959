// SPDX-License-Identifier: Apache-2.0
//
// Warns of a cell that its writer may have meant otherwise. Many databases write quotes as ordinary
// characters, or escape with backslashes, and most of their rows also parse as CSV with other text.
// The check never changes how a cell is read, and judges each row alone. It warns once a file about
// each cause, and ignores a dump and whatever the options decide.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/transfer/input_options.h"
#include "cli/transfer/table_header.h"
#include "cli/transfer/table_row.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

// What to add to an error about `text` if escapes may be its cause. Otherwise empty.
std::string AdviceOnEscapes(std::string_view text, char separator, const InputOptions& options);

// Warnings and errors name the file and the line.
class DialectCheck {
 public:
  DialectCheck(const TextInput& input, const TableHeader& header, const InputOptions& options);

  Result<void> ObserveHeader();
  // Takes the row at the start of the input, which has a cell for each column.
  Result<void> Observe(const TableRow& row);
  // Takes the text of a malformed row that is set aside. If escapes are the cause, the rows around
  // it are misread too.
  Result<void> ObserveMalformed(std::string_view text);

 private:
  Result<void> ObserveGuard(std::string_view cell);
  Result<void> ObserveBackslashes(std::string_view cell);
  Result<void> ObserveQuotes(std::string_view cell);
  Result<void> ObserveLines(const TableRow& row);
  Result<void> WarnOnce(bool& doubts, const std::string& doubt);

  const TextInput& input_;
  const TableHeader& header_;
  const InputOptions& options_;
  const bool is_often_unquoted_;  // Databases write such a header and separator without quoting.
  std::uint64_t line_ = 0;        // Of the row that is observed.
  bool doubts_escapes_;
  bool doubts_quotes_;
  bool doubts_lines_ = doubts_quotes_;
  bool doubts_guards_;
};

}  // namespace firn::transfer
