// SPDX-License-Identifier: Apache-2.0
//
// Turns one JSON value into a record: any value, or an object that DumpWriter writes.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/transfer/input_options.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/record.h"

namespace firn::transfer {

// Begins the error about an object with fields that a dump does not have.
inline constexpr const char* kNotADump =
    "not a dump, so name the field of the key with --key, or add --number-rows";

class JsonRowReader {
 public:
  JsonRowReader(const InputOptions& options, RecordSink& sink);

  // `object` must be padded as for JsonObjectParser. An error does not name the origin.
  Result<void> Read(std::string_view object, const Origin& origin);
  // The same for any value within an array, or within an object. `name` has its quotes.
  Result<void> ReadElement(std::string_view value, const Origin& origin);
  Result<void> ReadMember(std::string_view name, std::string_view value, const Origin& origin);
  // A value on several lines is compacted. In JSON Lines, a CR does not begin a line.
  void IgnoreReturns() { ignores_returns_ = true; }

 private:
  Result<void> AddRow(std::string_view row, std::span<const JsonField> fields,
                      const Origin& origin);
  Result<void> BuildKey(std::span<const JsonField> fields);

  const InputOptions& options_;
  RecordSink& sink_;
  JsonObjectParser parser_;
  std::string member_name_;  // Empty unless it is the key.
  std::string key_;
  std::string compact_;
  bool ignores_returns_ = false;
};

}  // namespace firn::transfer
