// SPDX-License-Identifier: Apache-2.0
//
// Refuses the place where two files of a table were joined, as by `cat`. The next file may bring
// another header, so that its cells would land in the wrong fields, and the previous one may lack
// its last line end. The reader itself drops the byte order mark of a later file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/transfer/input_options.h"
#include "cli/transfer/table_header.h"
#include "cli/transfer/table_row.h"

namespace firn::transfer {

inline constexpr const char* kInnerMark =
    "the row has a byte order mark, as where a file without a last line end meets the next: pass "
    "the files one by one instead of joining them, or quote the cell if the mark is text";

class SeamCheck {
 public:
  SeamCheck(const TableHeader& header, const InputOptions& options)
      : header_(header), options_(options) {}

  // Takes a line above the data that the load ignores. A later file would repeat it.
  void AddIgnoredLine(std::string_view line);
  // `row` has a cell for each column, and was parsed from `text`. An error does not name the line.
  Result<void> Check(const TableRow& row, std::string_view text, bool follows_mark) const;

 private:
  bool ResemblesHeader(const TableRow& row) const;

  const TableHeader& header_;
  const InputOptions& options_;
  std::vector<std::string> ignored_lines_;
};

}  // namespace firn::transfer
