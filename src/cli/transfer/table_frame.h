// SPDX-License-Identifier: Apache-2.0
//
// The lines that SQL shells such as psql and sqlcmd print around the rows of a result: a rule below
// the header, and "(2 rows)" at the end. Only the flags for such an export make the load skip them.
// Without those flags they are refused, because they would become keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cli/transfer/table_header.h"
#include "firn/result.h"

namespace firn::transfer {

// If the second line of `start` is a rule such as "--- -----", where its later columns begin.
std::vector<std::size_t> OffsetsOfRule(std::string_view start);

inline constexpr const char* kPaddedTableAdvice =
    "if the table is padded for a screen, add --trim --no-quotes";

class TableFrame {
 public:
  TableFrame(const TableHeader& header, const InputOptions& options)
      : header_(header), options_(options) {}

  // Takes each row that is not an empty line. Returns whether it is part of the frame. Fails if the
  // frame shows that the rows are not as the database has them. An error does not name the line.
  Result<bool> Observe(std::string_view row);
  void CountMalformedRow() { ++rows_; }
  bool is_padded() const { return !rule_.empty(); }
  // Whether some rows may be the rest of a cell that was wrapped, because no footer counts them.
  bool may_wrap() const { return is_padded() && !has_footer_; }

 private:
  bool IsRule(std::string_view line) const;
  Result<bool> TakeRule(std::string_view line);
  Result<bool> TakeFooter(std::string_view line, std::uint64_t stated_rows);

  const TableHeader& header_;
  const InputOptions& options_;
  std::uint64_t rows_ = 0;
  std::string rule_;  // Empty until there is one.
  bool has_footer_ = false;
};

}  // namespace firn::transfer
