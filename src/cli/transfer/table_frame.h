// SPDX-License-Identifier: Apache-2.0
//
// The lines that SQL shells such as psql and sqlcmd print around the rows of a result: a rule below
// the header, and "(2 rows)" at the end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "cli/transfer/table_header.h"
#include "firn/result.h"

namespace firn::transfer {

// If the second line of `start` is a rule such as "--- -----", where its later columns begin.
std::vector<std::size_t> OffsetsOfRule(std::string_view start);

inline constexpr const char* kPaddedCells =
    "the cells are padded to align them: add --trim to remove all spaces around them";

class TableFrame {
 public:
  TableFrame(const TextInput& input, const TableHeader& header, const InputOptions& options)
      : input_(input), header_(header), options_(options) {}

  // Takes each row that is not an empty line. Returns whether it is part of the frame. Fails if the
  // frame shows that the rows are not as the database has them.
  Result<bool> Observe(std::string_view row, bool is_ragged);
  void CountMalformedRow() { ++rows_; }
  bool is_padded() const { return is_padded_; }
  // Whether some rows may be the rest of a cell that was wrapped, because no footer counts them.
  bool may_wrap() const { return is_padded_ && !has_footer_; }

 private:
  Result<bool> ObserveRule(std::string_view line, bool is_ragged);
  Result<bool> ObserveFooter(std::string_view line, bool is_ragged);
  // Warns of a line that is a valid row, and looks like that part of a frame.
  Result<void> DoubtRow(std::string_view line, const char* part, const char* remedy) const;

  const TextInput& input_;
  const TableHeader& header_;
  const InputOptions& options_;
  std::uint64_t rows_ = 0;
  std::string rule_;  // Empty until there is one.
  bool is_padded_ = false;
  bool has_footer_ = false;
};

}  // namespace firn::transfer
