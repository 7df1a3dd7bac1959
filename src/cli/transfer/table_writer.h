// SPDX-License-Identifier: Apache-2.0
//
// Writes values that are JSON objects as CSV or TSV, with a column for each field. The header is
// known only after the last value, so the rows wait in a temporary file, and Finish writes them.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "cli/transfer/record_writer.h"
#include "cli/transfer/spill_file.h"
#include "cli/transfer/value_parser.h"

namespace firn::transfer {

struct TableLayout {
  std::vector<std::string> fields{};          // If empty, all, in the order of their appearance.
  std::optional<std::string> key_column{};    // If unset, the keys are not written.
  std::optional<std::string> value_column{};  // For values that are no objects, else refused.
  std::string null_text{};
  std::string temp_directory = ".";
};

class TableWriter final : public RecordWriter {
 public:
  // As many as a spreadsheet opens.
  static constexpr std::size_t kColumnsMax = 16'384;

  TableWriter(const DumpOptions& options, TableLayout layout, Output output);

  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override;
  Result<void> Add(const Record& record) override;
  Result<void> Finish() override;
  std::uint64_t keys() const override { return rows_; }
  std::string Note() const override;

 private:
  struct Column {
    std::string name;
    const char* flag = nullptr;  // That names the column, unless it holds a field.
    std::uint64_t last_row = 0;  // The last with a cell in this column, counted from 1.
    std::uint64_t cells = 0;     // Without those of null.
  };

  // The rest refuse with a message that lacks its subject.
  Result<std::size_t> AddColumn(std::string_view name, const char* flag);
  Result<void> AddNamedColumns();
  Result<void> BuildRow(const Record& record);
  Result<void> AddField(const JsonField& field);
  Result<void> AddCell(std::size_t column, std::string_view text, JsonField::Type type);

  Result<void> AppendHeader(std::string& out);
  void AppendRow(std::string_view row, std::string& out);

  const DumpOptions options_;
  const TableLayout layout_;
  const Output output_;
  const char separator_;
  ValueParser parser_;
  SpillFile spill_;
  std::vector<Column> columns_;
  std::map<std::string, std::size_t, std::less<>> numbers_;
  std::size_t header_bytes_ = 0;
  std::string row_;  // Each cell as the number of its column, and its text.
  std::string cell_;
  std::vector<std::optional<std::string_view>> cells_;
  std::uint64_t rows_ = 0;
  std::uint64_t guards_ = 0;
  Result<void> named_;  // Whether the layout is valid. Last, because its initializer uses the rest.
};

}  // namespace firn::transfer
