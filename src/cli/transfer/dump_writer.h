// SPDX-License-Identifier: Apache-2.0
//
// Writes records so that ReadRecords returns the same ones, or refuses them with kInvalidArgument.
// Until Finish, the output ends within a row, so a load rejects the output of a dump that failed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "cli/transfer/record_writer.h"

namespace firn::transfer {

class DumpWriter final : public RecordWriter {
 public:
  DumpWriter(const DumpOptions& options, Output output);

  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override;
  Result<void> Add(const Record& record) override;
  Result<void> Finish() override;
  std::uint64_t keys() const override { return keys_; }

 private:
  void AppendObject(const Record& record);
  Result<void> AppendCell(std::string_view text, bool is_key);
  Result<void> AppendRow(const Record& record);

  const DumpOptions options_;
  const Output output_;
  const char separator_;
  std::string buffer_;
  std::size_t cut_ = 0;  // A place within the last row of the buffer.
  std::uint64_t keys_ = 0;
};

}  // namespace firn::transfer
