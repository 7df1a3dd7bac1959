// SPDX-License-Identifier: Apache-2.0
//
// The sorter's key is the position in the column, big-endian, and then the row's label. Its rank
// is the number of the column.
#include "cli/transfer/json_columns.h"

#include <algorithm>
#include <bit>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "cli/transfer/external_sorter.h"

namespace firn::transfer {
namespace {

class Transposer {
 public:
  // The load's own sort leaves a quarter of the memory until it writes.
  Transposer(JsonCursor& cursor, const InputOptions& options, JsonRowReader& rows)
      : cursor_(cursor),
        options_(options),
        rows_(rows),
        sorter_(options.memory_bytes / 4, options.temp_directory),
        origin_(cursor.origin()) {}

  Result<void> Run() {
    FIRN_TRY(cursor_.ForEachMember([this](const std::string& name) { return AddColumn(name); }));
    FIRN_TRY(sorter_.Finish());
    index_name_ = IndexName(std::ranges::count(names_, R"("index")") > 0);
    FIRN_TRY(sorter_.ForEach(ExternalSorter::Content::kKeysAndValues,
                             [this](const SortItem& cell) { return AddToRow(cell); }));
    return cells_ == 0 ? Result<void>() : UnevenColumns();
  }

 private:
  Result<void> AddColumn(const std::string& name) {
    if (names_.size() == kCellsMax) {
      return cursor_.Expected("at most " + Counted(kCellsMax, "column"));
    }
    names_.push_back(name);
    std::uint64_t position = 0;
    return cursor_.ForEachMember([&](const std::string& label) -> Result<void> {
      FIRN_TRY_ASSIGN(const std::string_view value, cursor_.TakeValue());
      key_.clear();
      PutLittle(key_, std::byteswap(position++));
      return sorter_.Add({.key = key_ += label, .rank = names_.size() - 1, .value = value});
    });
  }

  Error UnevenColumns() const {
    return BadInput(origin_.Describe() +
                    ": --transpose needs the same rows in each column, but the row " +
                    key_.substr(sizeof(std::uint64_t)) + " is not in all of them");
  }

  Result<void> AddToRow(const SortItem& cell) {
    if (cells_ == 0) {
      key_ = cell.key;
      ++origin_.item;
      row_.assign("{\"").append(index_name_).append("\":").append(key_, sizeof(std::uint64_t));
    }
    if (cell.key != key_ || cell.rank != cells_) {
      return UnevenColumns();
    }
    row_.append(",").append(names_[cells_]).append(":").append(cell.value);
    if (++cells_ < names_.size()) {
      return {};
    }
    cells_ = 0;
    const std::size_t length = (row_ += '}').size();
    const std::string_view object(row_.append(TextInput::kPaddingBytes, '\0').data(), length);
    const Result<void> read = rows_.Read(object, origin_);
    return read ? read : options_.RejectRow(origin_, read.error(), object);
  }

  JsonCursor& cursor_;
  const InputOptions& options_;
  JsonRowReader& rows_;
  ExternalSorter sorter_;
  Origin origin_;
  std::vector<std::string> names_;  // With their quotes.
  std::string_view index_name_;
  std::string key_;
  std::string row_;
  std::size_t cells_ = 0;  // In row_.
};

}  // namespace

Result<void> ReadJsonColumns(JsonCursor& cursor, const InputOptions& options, JsonRowReader& rows) {
  return Transposer(cursor, options, rows).Run();
}

}  // namespace firn::transfer
