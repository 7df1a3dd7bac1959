// SPDX-License-Identifier: Apache-2.0
//
// Turns one JSON object into a record: any object, or one that DumpWriter writes.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/transfer/input_options.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/record.h"

namespace firn::transfer {

class JsonRowReader {
 public:
  JsonRowReader(const InputOptions& options, RecordSink& sink);

  // `object` must be padded as for JsonObjectParser. An error does not name the origin.
  Result<void> Read(std::string_view object, const Origin& origin);
  // A value on several lines is compacted. In JSON Lines, a CR does not begin a line.
  void IgnoreReturns() { ignores_returns_ = true; }

 private:
  Result<void> BuildKey(std::span<const JsonField> fields);

  const InputOptions& options_;
  RecordSink& sink_;
  JsonObjectParser parser_;
  std::string key_;
  std::string compact_;
  bool ignores_returns_ = false;
};

}  // namespace firn::transfer
