// SPDX-License-Identifier: Apache-2.0
//
// Recognizes the place where two files of a table were joined, as by `cat`, so that it never
// becomes data silently. The next file may bring its own header or encoding, and the previous one
// may lack its last line end. The reader itself drops the byte order mark of a later file.
//
// Another encoding garbles the row, and gets a warning. A single valid file can show each of the
// other signs, so they get a note, at which --strict does not stop.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/transfer/input_options.h"
#include "cli/transfer/table_header.h"
#include "cli/transfer/table_row.h"
#include "cli/transfer/text_input.h"

namespace firn::transfer {

class SeamCheck {
 public:
  SeamCheck(const TextInput& input, const TableHeader& header, const InputOptions& options);

  // Takes a line above the data that the load ignores. A later file would repeat it.
  void AddIgnoredLine(std::string_view line);
  // Takes each row that is about to be loaded, which is at the start of the input. Warns once, and
  // notes once.
  Result<void> Observe(const TableRow& row, bool follows_mark);

  // For a row that cannot be loaded: the seam that explains it, with advice, or "".
  std::string ExplainMalformed(std::string_view text) const;
  // The cause for a row that is not UTF-8.
  std::string ExplainEncoding(std::string_view text) const;

 private:
  bool StartsOtherEncoding(std::string_view text) const;
  bool HasOnlyNames(const TableRow& row) const;
  const char* DoubtAbout(const TableRow& row, std::string_view text, bool follows_mark) const;

  const TextInput& input_;
  const TableHeader& header_;
  const InputOptions& options_;
  std::vector<std::string> ignored_lines_;
  bool is_surely_utf8_;  // It has a mark, or has had a valid character beyond ASCII.
  bool has_warned_ = false;
  bool has_noted_ = false;
};

}  // namespace firn::transfer
