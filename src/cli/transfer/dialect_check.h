// SPDX-License-Identifier: Apache-2.0
//
// Refuses a cell that its writer may have meant otherwise. Many databases write quotes as ordinary
// characters, or escape with backslashes, and most of their rows also parse as CSV with other text.
// The check never changes how a cell is read, and judges each row alone. It ignores a dump and
// whatever the options decide.
#pragma once

#include <string>
#include <string_view>

#include "cli/transfer/input_options.h"
#include "cli/transfer/table_header.h"
#include "cli/transfer/table_row.h"

namespace firn::transfer {

// What to add to an error about `text` if escapes may be its cause. Otherwise empty.
std::string AdviceOnEscapes(std::string_view text, char separator, const InputOptions& options);

// An error names the flags that decide, but not the line.
class DialectCheck {
 public:
  DialectCheck(const TableHeader& header, const InputOptions& options);

  Result<void> CheckHeader() const;
  // `row` has a cell for each column, and was parsed from `text`.
  Result<void> Check(const TableRow& row, std::string_view text) const;

 private:
  Result<void> CheckGuard(std::string_view cell) const;
  Result<void> CheckBackslashes(std::string_view cell) const;
  Result<void> CheckQuotes(std::string_view cell) const;
  Result<void> CheckLines(const TableRow& row, std::string_view text) const;

  const TableHeader& header_;
  const InputOptions& options_;
  const bool is_often_unquoted_;  // Databases write such a header and separator without quoting.
  const bool doubts_escapes_;
  const bool doubts_quotes_;
  const bool doubts_guards_;
};

}  // namespace firn::transfer
