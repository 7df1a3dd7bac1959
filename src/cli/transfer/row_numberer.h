// SPDX-License-Identifier: Apache-2.0
//
// Appends the number of each row to its key, with zeros in front so that the keys sort in the order
// of the rows. The numbers continue from one file to the next.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "cli/transfer/input_options.h"
#include "cli/transfer/record.h"

namespace firn::transfer {

class RowNumberer final : public RecordSink {
 public:
  static constexpr std::size_t kDigits = 12;

  // Passes records on unchanged unless `options` numbers rows.
  RowNumberer(const InputOptions& options, RecordSink& sink) : options_(options), sink_(sink) {}

  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override {
    return sink_.AddKeyspace(name, options);
  }

  Result<void> Add(const Record& record) override {
    if (!options_.numbers_rows) {
      return sink_.Add(record);
    }
    const std::string number = std::to_string(options_.first_number + rows_);
    if (number.size() > kDigits) {
      return BadInput("the row's number " + number + " has more than " + Counted(kDigits, "digit") +
                      ": start at 1 with another --key-prefix");
    }
    key_.assign(record.key).append(options_.has_row_keys() ? options_.key_separator : "");
    key_.append(kDigits - number.size(), '0').append(number);
    FIRN_TRY(sink_.Add({.key = key_, .value = record.value, .origin = record.origin}));
    ++rows_;
    return {};
  }

 private:
  const InputOptions& options_;
  RecordSink& sink_;
  std::string key_;
  std::uint64_t rows_ = 0;
};

}  // namespace firn::transfer
