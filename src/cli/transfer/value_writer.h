// SPDX-License-Identifier: Apache-2.0
//
// Writes one value a line, without its key. Until Finish, the output ends within a line.
#pragma once

#include <utility>

#include "cli/transfer/record_writer.h"
#include "cli/transfer/value_parser.h"

namespace firn::transfer {

class ValueWriter final : public RecordWriter {
 public:
  ValueWriter(const DumpOptions& options, Output output)
      : options_(options), output_(std::move(output)) {}

  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override;
  Result<void> Add(const Record& record) override;
  Result<void> Finish() override;
  std::uint64_t keys() const override { return keys_; }
  std::string Note() const override;

 private:
  Result<void> AppendLine(const Record& record);

  const DumpOptions options_;
  const Output output_;
  ValueParser parser_;
  std::string buffer_;
  std::uint64_t keys_ = 0;
  std::uint64_t joined_ = 0;  // Objects that had several lines.
};

}  // namespace firn::transfer
