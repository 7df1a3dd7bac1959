// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_reader.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/spreadsheet_guard.h"
#include "cli/transfer/table_header.h"

namespace firn::transfer {
namespace {

class TableReader {
 public:
  TableReader(TableHeader header, const InputOptions& options, RecordSink& sink)
      : header_(std::move(header)), options_(options), sink_(sink) {
    for (const std::string& name : header_.names) {
      AppendJsonString(json_names_.emplace_back(), name);
      json_names_.back() += ':';
    }
  }

  // Consumes the row at the start of the input. Returns false if that needs more text.
  Result<bool> ReadRow(TextInput& input) {
    FIRN_TRY_ASSIGN(const bool is_whole,
                    row_.Parse(input.text(), input.reaches_end(), header_.dialect));
    if (!is_whole) {
      return false;
    }
    if (!IsBlank()) {
      FIRN_TRY(CheckRow(input.text().substr(0, row_.bytes())));
      FIRN_TRY(BuildKey());
      FIRN_TRY_ASSIGN(const std::string_view value, BuildValue());
      FIRN_TRY(sink_.Add({.key = key_, .value = value, .line = input.line()}));
      last_label_.assign(text::Trim(row_.cells().front().text).substr(0, kLabelBytes));
      last_line_ = input.line();
    }
    input.Consume(row_.bytes(), row_.lines());
    return true;
  }

  // A row of totals cannot be told from data for certain, so it is loaded.
  void NoteTotals(const TextInput& input) const {
    const std::string label = text::LowerCase(last_label_);
    if (label == "total" || label == "totals" || label == "total:" || label == "grand total" ||
        label == "sum") {
      options_.note(input.Where(last_line_) +
                    "this looks like a row of totals, but counts as data");
    }
  }

 private:
  static constexpr std::size_t kLabelBytes = 15;

  // In a dump, quotes mark an empty key.
  bool IsBlank() const {
    return std::ranges::all_of(row_.cells(), [this](const Cell& cell) {
      return text::Trim(cell.text).empty() && !(cell.is_quoted && options_.is_dump());
    });
  }

  bool RepeatsHeader() const {
    const std::vector<Cell>& cells = row_.cells();
    for (std::size_t i = 0; i < cells.size(); ++i) {
      std::string_view text = cells[i].text;
      text.remove_prefix(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
      if (text::Trim(text) != header_.names[i]) {
        return false;
      }
    }
    return cells.front().is_quoted == header_.is_quoted;
  }

  Result<void> CheckRow(std::string_view text) const {
    if (!IsValidUtf8(text)) {
      return BadInput(kNotUtf8);
    }
    if (const std::size_t count = row_.cells().size(); count != header_.names.size()) {
      return BadInput("expected " + Counted(header_.names.size(), "cell") + ", but the row has " +
                      std::to_string(count) + ": " + Quoted(text::Trim(text)) +
                      (count > header_.names.size() ? "; quote cells that contain the separator"
                       : text.ends_with('\n') || text.ends_with('\r')
                           ? ""
                           : "; the file may be truncated"));
    }
    if (RepeatsHeader()) {
      return BadInput("the row repeats the names of the columns: remove it");
    }
    return {};
  }

  std::string_view TextOf(const Cell& cell) const {
    return options_.is_dump() ? WithoutGuard(cell.text) : cell.text;
  }

  Result<void> BuildKey() {
    key_ = options_.key_prefix;
    bool is_empty = true;
    for (const std::size_t& column : header_.key_columns) {
      const Cell& cell = row_.cells()[column];
      if (!cell.is_quoted && text::Trim(cell.text).size() != cell.text.size()) {
        return BadInput("the key " + Quoted(cell.text) +
                        " has spaces around it: add --trim to remove them, or quote the cell");
      }
      if (&column != &header_.key_columns.front()) {
        key_ += options_.key_separator;
      }
      key_ += TextOf(cell);
      is_empty = is_empty && cell.text.empty() && !(cell.is_quoted && options_.is_dump());
    }
    if (is_empty) {
      return BadInput("the key is empty: " + Quoted(header_.names[header_.key_columns.front()]) +
                      " has no text");
    }
    return {};
  }

  Result<std::string_view> BuildValue() {
    const std::vector<Cell>& cells = row_.cells();
    if (options_.value_field) {
      return cells[*header_.value_column].text;
    }
    object_ = "{";
    for (std::size_t i = 0; i < cells.size(); ++i) {
      if (header_.names[i].empty() && !text::Trim(cells[i].text).empty()) {
        return BadInput("column " + std::to_string(i + 1) + " has " + Quoted(cells[i].text) +
                        " but no name: name it, or replace the header with --skip and --columns");
      }
      if (!header_.names[i].empty() && !options_.is_dump()) {
        AppendJsonString(object_ += json_names_[i], cells[i].text);
        object_ += ',';
      }
    }
    object_.back() = '}';
    return options_.is_dump() ? TextOf(cells[*header_.value_column]) : std::string_view(object_);
  }

  const TableHeader header_;
  const InputOptions& options_;
  RecordSink& sink_;
  std::vector<std::string> json_names_;
  TableRow row_;
  std::string key_;
  std::string object_;
  std::string last_label_;
  std::uint64_t last_line_ = 0;
};

}  // namespace

Result<void> ReadTable(TextInput& input, const InputOptions& options, RecordSink& sink) {
  FIRN_TRY_ASSIGN(TableHeader header, ReadTableHeader(input, options));
  TableReader reader(std::move(header), options, sink);
  while (!input.text().empty() || !input.reaches_end()) {
    const Result<bool> is_read = reader.ReadRow(input);
    if (!is_read) {
      return input.Locate(is_read.error());
    }
    if (!*is_read) {
      FIRN_TRY(input.ReadMore());
    }
  }
  if (!options.is_dump()) {
    reader.NoteTotals(input);
  }
  return {};
}

}  // namespace firn::transfer
