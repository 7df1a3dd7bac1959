// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_writer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/saved_text.h"
#include "cli/transfer/cell_text.h"
#include "cli/transfer/spreadsheet_guard.h"

namespace firn::transfer {
namespace {

constexpr std::size_t kTableHeaderBytesMax = std::size_t{4} << 20;

bool CellNeedsGuard(std::string_view text, JsonField::Type type) {
  switch (type) {
    case JsonField::Type::kBoolean: return false;
    case JsonField::Type::kNumber: return NumberNeedsGuard(text);
    default: return NeedsGuard(text);
  }
}

}  // namespace

TableWriter::TableWriter(const DumpOptions& options, TableLayout layout, Output output)
    : options_(options),
      layout_(std::move(layout)),
      output_(std::move(output)),
      separator_(options.format == FileFormat::kTsv ? '\t' : ','),
      spill_(layout_.temp_directory),
      named_(AddNamedColumns()) {}

Result<void> TableWriter::AddKeyspace(std::string_view name, const KeyspaceOptions& /*options*/) {
  return CheckUnnamed(name, "a table");
}

Result<void> TableWriter::Add(const Record& record) {
  FIRN_TRY(named_);
  ++rows_;
  row_.assign(sizeof(std::uint64_t), '\0');
  FIRN_TRY(AboutKey(record, BuildRow(record)));
  StoreLittle<std::uint64_t>(row_.data(), row_.size() - sizeof(std::uint64_t));
  return spill_.Append(row_);
}

Result<std::size_t> TableWriter::AddColumn(std::string_view name, const char* flag) {
  header_bytes_ += name.size();
  if (columns_.size() == kColumnsMax || header_bytes_ > kTableHeaderBytesMax) {
    return BadInput("takes the table beyond " + Counted(kColumnsMax, "column") +
                    " or 4 MiB of names: select fields with --fields, or dump with --values");
  }
  FIRN_TRY(AppendCellText(cell_, name, {}));
  if (!numbers_.emplace(name, columns_.size()).second) {
    return BadInput("names the column " + Quoted(name) + " twice");
  }
  columns_.push_back({.name = std::string(name), .flag = flag});
  return columns_.size() - 1;
}

Result<void> TableWriter::AddNamedColumns() {
  const auto add = [this](const std::string& name, const char* flag) -> Result<void> {
    const Result<std::size_t> added = AddColumn(name, flag);
    return added ? Result<void>() : BadInput("the command " + added.error().context);
  };
  if (layout_.key_column) {
    FIRN_TRY(add(*layout_.key_column, "--key-column"));
  }
  if (layout_.value_column) {
    FIRN_TRY(add(*layout_.value_column, "--value-column"));
  }
  for (const std::string& name : layout_.fields) {
    FIRN_TRY(add(name, nullptr));
  }
  return {};
}

Result<void> TableWriter::BuildRow(const Record& record) {
  FIRN_TRY(CheckPermanent(record, options_, "a table"));
  if (layout_.key_column) {
    FIRN_TRY(AddCell(0, record.key, JsonField::Type::kString));
  }
  const auto fields = parser_.FieldsOf(record.value);
  if (!fields ||
      (layout_.value_column && std::ranges::any_of(*fields, &JsonField::has_lone_surrogate))) {
    if (!layout_.value_column) {
      return BadInput("has the value " + Quoted(record.value) +
                      ", which is no JSON object: name a column for such values with "
                      "--value-column, or select other keys with --prefix");
    }
    return AddCell(layout_.key_column ? 1 : 0, record.value, JsonField::Type::kString);
  }
  for (const JsonField& field : *fields) {
    FIRN_TRY(AddField(field));
  }
  return {};
}

Result<void> TableWriter::AddField(const JsonField& field) {
  const auto found = numbers_.find(field.name);
  const bool is_listed = found != numbers_.end() && columns_[found->second].flag == nullptr;
  if (!is_listed && !layout_.fields.empty()) {
    return {};
  }
  if (field.has_lone_surrogate) {
    return BadInput("has half of a surrogate pair in the field " + Quoted(field.name) +
                    ": select other fields with --fields, or dump with --values");
  }
  if (found == numbers_.end()) {
    FIRN_TRY_ASSIGN(const std::size_t added, AddColumn(field.name, nullptr));
    return AddCell(added, field.text, field.type);
  }
  const Column& column = columns_[found->second];
  if (column.flag != nullptr) {
    return BadInput("has a field " + Quoted(field.name) + ": give " + column.flag +
                    " another name");
  }
  if (column.last_row == rows_) {
    return BadInput("has the field " + Quoted(field.name) + " twice: dump with --values");
  }
  return AddCell(found->second, field.text, field.type);
}

Result<void> TableWriter::AddCell(std::size_t column, std::string_view text, JsonField::Type type) {
  columns_[column].last_row = rows_;
  const bool is_null = type == JsonField::Type::kNull;
  if (is_null && layout_.null_text.empty()) {
    return {};
  }
  const std::string_view shown = is_null ? layout_.null_text : text;
  const CellStyle style{.is_guarded = !options_.is_plain && CellNeedsGuard(shown, type),
                        .is_quoted = !is_null && !text.empty() && text == layout_.null_text};
  cell_.clear();
  FIRN_TRY(AppendCellText(cell_, shown, style));
  guards_ += style.is_guarded ? 1 : 0;
  ++columns_[column].cells;
  PutVarint(row_, column);
  PutString(row_, cell_);
  return {};
}

Result<void> TableWriter::AppendHeader(std::string& out) {
  out = options_.is_plain ? "" : kByteOrderMark;
  for (const Column& column : columns_) {
    if (column.flag == nullptr && column.last_row == 0 && rows_ > 0) {
      return BadInput("no value has the field " + Quoted(column.name) + ": correct --fields");
    }
    const CellStyle style{.is_guarded = !options_.is_plain && NeedsGuard(column.name),
                          .is_quoted = column.name.empty()};
    FIRN_TRY(AppendCellText(out, column.name, style));
    guards_ += style.is_guarded ? 1 : 0;
    out += separator_;
  }
  out.back() = '\n';
  return {};
}

// Quotes tell empty text from a missing field or null, in the columns that have both. They also
// keep the only cell of a row from looking like a blank line.
void TableWriter::AppendRow(std::string_view row, std::string& out) {
  cells_.assign(columns_.size(), std::nullopt);
  for (Decoder in(row); !in.done() && in.ok();) {
    const std::uint64_t column = in.Varint();
    cells_.at(column) = in.String();
  }
  for (std::size_t i = 0; i < cells_.size(); ++i) {
    const std::string_view text = cells_[i].value_or("");
    const bool needs_quotes = cells_.size() == 1 || (cells_[i] && columns_[i].cells < rows_);
    out.append(text.empty() && needs_quotes ? "\"\"" : text) += separator_;
  }
  out.back() = '\n';
}

Result<void> TableWriter::Finish() {
  FIRN_TRY(named_);
  if (columns_.empty()) {
    return rows_ == 0 ? Result<void>() : BadInput("no value has a field: add --key-column");
  }
  std::string out;
  FIRN_TRY(AppendHeader(out));
  FIRN_TRY_ASSIGN(const Extent rows, spill_.EndExtent());
  for (SpillReader reader(spill_, rows, kOutputBytes); !reader.done();) {
    if (out.size() >= kOutputBytes) {
      FIRN_TRY(output_(out));
      out.clear();
    }
    FIRN_TRY_ASSIGN(const std::string_view size, reader.Read(sizeof(std::uint64_t), row_));
    FIRN_TRY_ASSIGN(const std::string_view row,
                    reader.Read(LoadLittle<std::uint64_t>(size.data()), row_));
    AppendRow(row, out);
  }
  return output_(out);
}

std::string TableWriter::Note() const {
  return guards_ == 0 ? ""
                      : "put an apostrophe before " + Counted(guards_, "cell") +
                            " that a spreadsheet would run or convert; for other programs and "
                            "for 'firn load', add --plain, or load with --apostrophes remove";
}

}  // namespace firn::transfer
