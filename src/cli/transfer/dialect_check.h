// SPDX-License-Identifier: Apache-2.0
//
// Stops a load whose table can be read in two ways. Many databases write quotes as ordinary
// characters, or escape with backslashes, and most of their rows also parse as CSV with other text.
// The check notes the first row that the two readings disagree on, and looks for one that only CSV
// can explain. It ignores a dump, and whatever the options decide.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/transfer/input_options.h"
#include "cli/transfer/table_header.h"
#include "cli/transfer/table_row.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

// What to add to an error about `text` if escapes may be its cause. Otherwise empty.
std::string AdviceOnEscapes(std::string_view text, char separator, const InputOptions& options);

// Errors name the file and the line.
class DialectCheck {
 public:
  DialectCheck(const TextInput& input, const TableHeader& header, const InputOptions& options);

  // Takes the row at the start of the input, which has a cell for each column.
  Result<void> Observe(const TableRow& row);
  // Takes the text of a row that does not parse, or has another number of cells. Fails if escapes
  // may be the cause, because the rows around it would then be misread too.
  Result<void> ObserveMalformed(std::string_view text) const;
  Result<void> Finish() const;

 private:
  struct Doubt {
    std::uint64_t line = 0;
    std::string cell{};  // Quoted for a message.
  };

  Result<void> ObserveBackslashes(std::size_t column, std::string_view cell);
  Result<void> ObserveQuoted(std::size_t column, std::string_view cell, const TableRow& row);
  void ObservePlain(std::size_t column, std::string_view cell);
  bool SplitsIntoRows(std::string_view text) const;
  const Doubt* FirstNeedlessQuotes() const;

  const TextInput& input_;
  const TableHeader& header_;
  const InputOptions& options_;
  const bool doubts_escapes_;
  const bool doubts_quotes_;
  const bool is_often_unquoted_;  // Databases write this separator without quoting.

  bool has_real_quotes_;
  bool has_plain_backslash_ = false;
  bool has_plain_quote_ = false;
  bool follows_backslash_ = false;  // The last row ends with one.
  std::optional<Doubt> escape_;
  std::optional<Doubt> swallowed_rows_;
  std::optional<Doubt> enclosed_row_;  // The same, with a whole line between the quotes.
  // For each column, the kinds of characters that it has without quotes, and the first quoted cell
  // with each set of kinds.
  std::vector<unsigned> plain_kinds_;
  std::map<std::pair<std::size_t, unsigned>, Doubt> quoted_;
};

}  // namespace firn::transfer
