// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "cli/transfer/comment_lines.h"
#include "cli/transfer/dialect_check.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/seam_check.h"
#include "cli/transfer/spreadsheet_guard.h"
#include "cli/transfer/table_frame.h"
#include "cli/transfer/table_header.h"

namespace firn::transfer {
namespace {

class TableReader {
 public:
  TableReader(TextInput& input, TableHeader header, const InputOptions& options, RecordSink& sink)
      : input_(input),
        header_(std::move(header)),
        options_(options),
        sink_(sink),
        check_(header_, options),
        frame_(header_, options),
        seams_(header_, options),
        has_guards_(options.has_guards.value_or(options.is_dump())),
        header_rows_left_(std::max<std::uint64_t>(options.header_rows, 1) - 1) {
    for (const std::string& name : header_.names) {
      AppendJsonString(json_names_.emplace_back(), name);
      json_names_.back() += ':';
    }
    const auto is_selected = [this](std::size_t column) {
      return column == header_.value_column || std::ranges::count(header_.key_columns, column) > 0;
    };
    for (std::size_t i = header_.names.size(); i-- > 0;) {
      if (header_.written_names[i].empty() && !is_selected(i) && (i > 0 || options.is_dump())) {
        margin_columns_.push_back(i);
      } else if (!options.is_dump()) {
        break;
      }
    }
  }

  Result<void> Run(std::string_view skipped_line) {
    seams_.AddIgnoredLine(skipped_line);
    if (const Result<void> checked = check_.CheckHeader(); !checked) {
      return BadInput(input_.Where(header_.line) + checked.error().context);
    }
    while (true) {
      follows_mark_ = input_.SkipMarks() || follows_mark_;
      // The `copy` command of Windows ends the files that it joins with a Ctrl-Z.
      if (input_.reaches_end() && (input_.text().empty() || input_.text() == "\x1a")) {
        break;
      }
      const Result<bool> is_whole =
          row_.Parse(input_.text(), input_.reaches_end(), header_.dialect);
      if (is_whole && !*is_whole) {
        FIRN_TRY(input_.ReadMore());
        continue;
      }
      FIRN_TRY(is_whole ? ReadRow() : RejectUnparsed(is_whole.error()));
      follows_mark_ = follows_mark_ && (row_.is_comment() || IsEmptyLine());
      input_.Consume(row_.bytes(), row_.lines());
    }
    if (frame_.may_wrap() && options_.key_fields.empty()) {
      return BadInput(std::string(input_.origin().file) +
                      " is padded for a screen, so a line may be the rest of a wrapped cell: add "
                      "--key, or export it as CSV or JSON");
    }
    return {};
  }

 private:
  std::string_view row_text() const { return input_.text().substr(0, row_.bytes()); }
  bool HasLineEnd() const { return row_text().ends_with('\n') || row_text().ends_with('\r'); }
  bool IsEmptyLine() const { return row_.cells().size() == 1 && text::Trim(row_text()).empty(); }

  Result<void> ReadRow() {
    if (row_.is_comment()) {
      return {};
    }
    if (header_rows_left_ > 0) {
      seams_.AddIgnoredLine(row_text());
      header_rows_left_ -= IsEmptyLine() ? 0 : 1;
      return {};
    }
    FIRN_TRY(CheckFollowsOpenCell());
    FIRN_TRY(Located(RejectNul(row_text(), options_)));
    FIRN_TRY_ASSIGN(const bool is_frame, IsFrame());
    if (is_frame || IsBlank()) {
      return {};
    }
    const bool is_short =
        options_.pads_rows && row_.cells().size() < header_.names.size() && !frame_.is_padded();
    if (is_short) {
      row_.PadTo(header_.names.size());
    } else if (row_.cells().size() != header_.names.size()) {
      return RejectRagged();
    }
    if (!IsValidUtf8(row_text())) {
      return Reject(BadInput(kNotUtf8));
    }
    if (RepeatsHeader()) {
      return Reject(BadInput(
          "the row repeats the names of the columns: remove it, or pass the files one by one "
          "instead of joining them"));
    }
    FIRN_TRY(Located(CheckDoubts(is_short)));
    const Result<void> added = AddRecord();
    return added ? added : Reject(added.error());
  }

  Result<void> Located(const Result<void>& result) const {
    return result ? Result<void>() : input_.Locate(result.error());
  }

  // A doubt concerns the way that all rows are read, so --bad-rows does not set such a row aside.
  Result<void> CheckDoubts(bool is_short) {
    FIRN_TRY(seams_.Check(row_, row_text(), follows_mark_));
    if (const std::string_view marker = CommentMarkerOf(row_text(), options_); !marker.empty()) {
      if (is_short || LooksLikeProseComment(row_text(), options_)) {
        return BadInput("the row " + Quoted(text::Trim(row_text())) + " may be a comment: " +
                        AdviceOnComment(marker) + "; if they are rows, add --comment ''");
      }
      markers_of_rows_.insert(marker);
    }
    if ((is_short || options_.is_stream) && !HasLineEnd() && !options_.may_lack_last_line_end) {
      return BadInput(
          "the last row has no line end, and may be truncated: add --no-final-newline if it is "
          "complete");
    }
    return check_.Check(row_, row_text());
  }

  // --comment would also skip a header such as "#id,name".
  std::string AdviceOnComment(std::string_view marker) const {
    return AdviceOnComments(marker) +
           (marker == header_.comment_marker ? " and replace the header with --columns" : "");
  }

  // Adds --comment to the advice on a bad line. That flag skips every row with the marker, so it
  // is only the alternative if the line may be a row. Otherwise it replaces the advice, because
  // --pad-rows would turn comments into keys.
  std::string WithAdviceOnComment(std::string_view line, const std::string& advice) const {
    const std::string_view marker = CommentMarkerOf(line, options_);
    if (marker.empty()) {
      return advice;
    }
    const bool may_be_row =
        markers_of_rows_.contains(marker) || (line.find(header_.dialect.separator) != line.npos &&
                                              !LooksLikeProseComment(line, options_));
    return (may_be_row && !advice.empty() ? advice + "; or, " : "") + AdviceOnComment(marker);
  }

  bool HasText(std::size_t column) const { return !text::Trim(row_.cells()[column].text).empty(); }

  Result<bool> IsFrame() {
    const Result<bool> is_frame =
        options_.is_dump() || IsEmptyLine() ? false : frame_.Observe(row_text());
    return is_frame ? is_frame : input_.Locate(is_frame.error());
  }

  Result<void> AddRecord() {
    // Text in the margin may have been shifted there by a stray separator.
    for (const std::size_t column : margin_columns_) {
      if (HasText(column)) {
        return BadInput("column " + std::to_string(column + 1) + " has " +
                        Quoted(row_.cells()[column].text) +
                        " but no name: name it, or replace the header with --skip and --columns");
      }
    }
    FIRN_TRY(BuildKey());
    FIRN_TRY_ASSIGN(const std::string_view value, BuildValue());
    FIRN_TRY(sink_.Add({.key = key_, .value = value, .origin = input_.origin()}));
    has_records_ = true;
    return {};
  }

  // A cell with quotes that are not doubled may end on a later line, with a quote that closes none.
  Result<void> CheckFollowsOpenCell() const {
    const auto may_close = [](const Cell& cell) {
      return !cell.is_quoted && text::Trim(cell.text).ends_with('"');
    };
    if (open_cell_line_ == 0 || std::ranges::none_of(row_.cells(), may_close)) {
      return {};
    }
    return input_.Locate(BadInput("this row may be the end of a cell that begins on line " +
                                  std::to_string(open_cell_line_) +
                                  ": double the quotes within that cell, or add --no-quotes"));
  }

  // In a padded table, a bad row may be the rest of the row above.
  Result<void> Reject(const Error& error) const {
    if (frame_.is_padded() && options_.set_aside && error.code == ErrorCode::kInvalidArgument) {
      return input_.Locate(
          BadInput(error.context +
                   "; it may be the rest of a wrapped cell: export the table as CSV or JSON"));
    }
    return options_.RejectRow(input_.origin(), error, text::TrimRight(row_text(), "\r\n"));
  }

  Result<void> RejectUnparsed(const Error& error) {
    frame_.CountMalformedRow();
    open_cell_line_ = header_.dialect.has_quotes ? input_.line() : 0;
    const std::string_view line = input_.text().substr(0, input_.text().find_first_of("\r\n"));
    std::string cause = kInnerMark;
    if (!line.contains(kByteOrderMark)) {
      cause = WithAdviceOnComment(line, error.context);
      cause.insert(0, cause.starts_with(error.context) ? "" : "the row is malformed: ");
    }
    return RejectMalformed(BadInput(cause), row_.bytes() > 0);
  }

  // Only a row whose end is certain can be set aside. With several lines, a stray quote may have
  // swallowed good rows. If escapes are the cause, the rows around it are misread too.
  Result<void> RejectMalformed(const Error& error, bool has_end) {
    const std::string_view text =
        row_.bytes() > 0 ? row_text() : input_.text().substr(0, input_.text().find('\n'));
    if (const std::string advice = AdviceOnEscapes(text, header_.dialect.separator, options_);
        !advice.empty()) {
      return input_.Locate(BadInput("the row is malformed, and " + advice));
    }
    const bool is_whole = has_end && (row_.lines() == 1 || !header_.dialect.has_quotes);
    return is_whole ? Reject(error) : input_.Locate(error);
  }

  Result<void> RejectRagged() {
    const std::string_view text = row_text();
    const std::size_t count = row_.cells().size();
    // A truncated file lacks more than this row, so setting the row aside would hide the loss.
    const bool has_end = count > header_.names.size() || HasLineEnd();
    std::string cause = !IsValidUtf8(text)              ? kNotUtf8
                        : text.contains(kByteOrderMark) ? kInnerMark
                                                        : "";
    if (cause.empty()) {
      const std::string advice = WithAdviceOnComment(text, AdviceOnRagged());
      cause = "expected " + Counted(header_.names.size(), "cell") + ", but the row has " +
              std::to_string(count) + ": " + Quoted(text::Trim(text)) +
              (has_end ? "" : "; the file may be truncated") + (advice.empty() ? "" : "; ") +
              advice;
    }
    return RejectMalformed(BadInput(cause), has_end);
  }

  // --pad-rows makes any short line load, so it is advised only if nothing else explains the line.
  std::string AdviceOnRagged() const {
    if (!has_records_ && !options_.reads_r_table() && HasRowLabel(row_, header_)) {
      return "if R's write.table has begun each row with a label, add --unescape-quotes";
    }
    if (row_.cells().size() > header_.names.size()) {
      const bool may_have_margin =
          !has_records_ && !options_.is_dump() && !HasText(row_.cells().size() - 1);
      return std::string("quote cells that contain the separator") +
             (may_have_margin ? "; if a separator ends each row, replace the header with --skip "
                                "and --columns, whose last name may be empty"
                              : "");
    }
    if (options_.is_dump() || frame_.is_padded()) {
      return "";
    }
    if (row_.lines() > 1 && header_.dialect.has_quotes && !options_.has_quotes) {
      return "a quoted cell spans lines: add --no-quotes if quotes are ordinary characters, or "
             "--quotes if they enclose cells";
    }
    // A line without a separator may as well be a note or a footer.
    return std::string(row_.cells().size() == 1 ? "remove the line if it is not data; " : "") +
           "if rows omit their empty last cells, add --pad-rows";
  }

  // In a dump, quotes mark an empty key.
  bool IsBlank() const {
    return std::ranges::all_of(row_.cells(), [this](const Cell& cell) {
      return text::Trim(cell.text).empty() && !(cell.is_quoted && options_.is_dump());
    });
  }

  bool RepeatsHeader() const {
    const std::vector<Cell>& cells = row_.cells();
    for (std::size_t i = 0; i < cells.size(); ++i) {
      if (text::Trim(TextOf(cells[i])) != header_.written_names[i]) {
        return false;
      }
    }
    return cells.front().is_quoted == header_.is_quoted;
  }

  bool IsNull(const Cell& cell) const {
    return cell.is_null || (!cell.is_quoted && options_.null_text == TextOf(cell));
  }

  std::string_view TextOf(const Cell& cell) const {
    return has_guards_ ? WithoutGuard(cell.text) : cell.text;
  }

  Result<void> BuildKey() {
    key_ = options_.key_prefix;
    bool is_empty = !options_.numbers_rows;
    for (const std::size_t& column : header_.key_columns) {
      const Cell& cell = row_.cells()[column];
      if (IsNull(cell)) {
        return BadInput("the key is null in the column " + Quoted(header_.names[column]));
      }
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
      return BadInput(
          "the key is empty: " + Quoted(header_.names[header_.key_columns.front()]) +
          " has no text" +
          (!has_records_ && !options_.is_dump() && options_.columns.empty()
               ? "; if the row belongs to the header, add --header-rows " +
                     std::to_string(std::max<std::uint64_t>(options_.header_rows, 1) + 1)
               : ""));
    }
    return {};
  }

  Result<std::string_view> BuildValue() {
    const std::vector<Cell>& cells = row_.cells();
    if (options_.value_field) {
      const Cell& cell = cells[*header_.value_column];
      return IsNull(cell) ? "null" : TextOf(cell);
    }
    object_ = "{";
    for (std::size_t i = 0; i < cells.size(); ++i) {
      // Leaves out a margin, or a separator that ends each line.
      if (!options_.is_dump() && (!header_.written_names[i].empty() || HasText(i))) {
        AppendField(json_names_[i], cells[i]);
      }
    }
    object_.resize(std::max<std::size_t>(object_.size(), 2));
    object_.back() = '}';
    return options_.is_dump() ? TextOf(cells[*header_.value_column]) : std::string_view(object_);
  }

  void AppendField(const std::string& json_name, const Cell& cell) {
    object_ += json_name;
    if (IsNull(cell)) {
      object_ += "null";
    } else {
      AppendJsonString(object_, TextOf(cell));
    }
    object_ += ',';
  }

  TextInput& input_;
  const TableHeader header_;
  const InputOptions& options_;
  RecordSink& sink_;
  const DialectCheck check_;
  TableFrame frame_;
  SeamCheck seams_;
  const bool has_guards_;
  std::uint64_t header_rows_left_;
  std::vector<std::string> json_names_;
  // The unnamed columns after the last one that has a name or is selected. In a dump, all unnamed.
  std::vector<std::size_t> margin_columns_;
  std::set<std::string_view> markers_of_rows_;  // The comment markers that began full rows.
  TableRow row_;
  std::string key_;
  std::string object_;
  std::uint64_t open_cell_line_ = 0;  // Of the last row that was set aside for its quotes.
  bool follows_mark_ = false;         // No row has come since the last byte order mark.
  bool has_records_ = false;
};

}  // namespace

Result<void> ReadTable(TextInput& input, std::string_view skipped_line, const InputOptions& options,
                       RecordSink& sink) {
  FIRN_TRY_ASSIGN(TableHeader header, ReadTableHeader(input, options));
  return TableReader(input, std::move(header), options, sink).Run(skipped_line);
}

}  // namespace firn::transfer
