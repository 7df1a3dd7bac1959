// SPDX-License-Identifier: Apache-2.0
#include "cli/transfer/table_header.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/transfer/comment_lines.h"
#include "cli/transfer/dialect_check.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/record.h"
#include "cli/transfer/spreadsheet_guard.h"
#include "cli/transfer/table_frame.h"

namespace firn::transfer {
namespace {

// The header must be within both limits, unless it is the first row.
constexpr std::size_t kSearchedBytes = std::size_t{1} << 20;
constexpr std::size_t kSearchedRows = 30;
constexpr std::string_view kSeparators = ",;\t|";

using Names = std::vector<std::string>;

// A row that may be the header, if split at a certain separator.
struct HeaderCandidate {
  TableHeader header;
  std::size_t filled = 0;
  std::uint64_t lines_above = 0;
  std::size_t bytes_above = 0;
  std::uint64_t lines = 0;
  std::size_t bytes = 0;
  bool has_title = false;  // A row above it has one cell.
  // A row above it has several cells, or two rows above it would have with other separators.
  bool has_table = false;
};

// Prefers the exact name to one in another case.
std::vector<std::size_t> ColumnsNamed(const Names& names, const std::string& wanted) {
  std::vector<std::size_t> exact;
  std::vector<std::size_t> similar;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (text::EqualsIgnoringCase(names[i], wanted)) {
      (names[i] == wanted ? exact : similar).push_back(i);
    }
  }
  return exact.empty() ? similar : exact;
}

// Those of the key, and then that of the value, if any.
Names WantedColumns(const InputOptions& options) {
  Names wanted = options.is_dump() ? Names{"key", "value"} : options.key_fields;
  if (!options.is_dump() && options.value_field) {
    wanted.push_back(*options.value_field);
  }
  return wanted;
}

std::optional<std::string> MissingColumn(const Names& names, const InputOptions& options) {
  for (const std::string& wanted : WantedColumns(options)) {
    if (ColumnsNamed(names, wanted).empty()) {
      return wanted;
    }
  }
  return std::nullopt;
}

std::string ColumnNames(const Names& names) {
  constexpr std::size_t kShown = 12;
  std::string list;
  for (std::size_t i = 0; i < std::min(names.size(), kShown); ++i) {
    list += (i == 0 ? "" : ", ") + Quoted(names[i]);
  }
  return list + (names.size() > kShown ? ", …" : "");
}

Error NoSuchColumn(const Names& names, const InputOptions& options) {
  if (!std::ranges::all_of(names, IsValidUtf8)) {
    return BadInput(kNotUtf8);
  }
  const std::string cause =
      options.is_dump()
          ? "not a dump, so name the column of the key with --key, or add --number-rows"
          : "no column " + Quoted(MissingColumn(names, options).value_or(""));
  return BadInput(cause + "; the row has " + ColumnNames(names) +
                  (options.columns.empty() ? ". If it is no header, add --columns" : ""));
}

// Consumes Excel's line "sep=;" or the top border of a box, if there is one.
Result<std::string> SeparatorsToTry(TextInput& input, const InputOptions& options) {
  std::string separators(options.format == FileFormat::kTsv ? "\t,;|" : kSeparators);
  std::string_view line = input.text().substr(0, input.text().find_first_of("\r\n"));
  // R's write.table separates quoted names with spaces.
  if (const std::size_t closing = line.find('"', 1);
      line.starts_with('"') && closing != line.npos && line.substr(closing).starts_with("\" \"")) {
    separators = " ";
  }
  if (line.size() == 7 && line.starts_with('"') && line.ends_with('"')) {
    line = line.substr(1, 5);
  }
  if (line.size() == 5 && text::LowerCase(line).starts_with("sep=")) {
    separators = line.substr(4);
    FIRN_TRY(input.SkipLine());
  } else if (options.reads_padded_table() && line.starts_with("+-")) {
    FIRN_TRY(input.SkipLine());
  }
  return options.separator ? std::string(1, *options.separator) : separators;
}

// Whether the row is written like "id, name, city".
bool HasSpaceAfterSeparators(const TableRow& row) {
  const std::vector<Cell>& cells = row.cells();
  return cells.size() > 1 && !cells[1].text.empty() &&
         std::all_of(cells.begin() + 1, cells.end(), [](const Cell& cell) {
           return !cell.is_quoted && (cell.text.empty() || cell.text.starts_with(' '));
         });
}

// Adds the first rows that are not blank. Returns the error that ends them early, if any.
Result<void> AddCandidates(const TextInput& input, const InputOptions& options,
                           const Dialect& tried, std::vector<HeaderCandidate>& candidates) {
  HeaderCandidate next;
  TableRow row;
  std::size_t split_titles = 0;
  const bool has_header = options.columns.empty();
  for (std::size_t added = 0; added < kSearchedRows;) {
    const std::string_view text = input.text().substr(next.bytes_above);
    Dialect dialect = tried;
    FIRN_TRY_ASSIGN(bool is_whole, row.Parse(text, input.reaches_end(), dialect));
    if (is_whole && has_header && HasSpaceAfterSeparators(row)) {
      dialect.skips_spaces = true;
      FIRN_TRY_ASSIGN(is_whole, row.Parse(text, input.reaches_end(), dialect));
    }
    if (!is_whole || text.empty()) {
      break;
    }
    next.header = {.dialect = dialect, .is_quoted = row.cells().front().is_quoted};
    for (const Cell& cell : row.cells()) {
      next.header.names.emplace_back(
          text::Trim(options.has_guards == true ? WithoutGuard(cell.text) : cell.text));
    }
    next.filled = row.CountFilled();
    next.lines = row.lines();
    next.bytes = row.bytes();
    if (next.filled > 0) {
      candidates.push_back(next);
      ++added;
    }
    next.has_title = next.has_title || next.filled == 1;
    const auto would_split = [](const std::string& name) {
      return name.find_first_of(kSeparators) != name.npos;
    };
    split_titles += std::ranges::any_of(next.header.names, would_split) ? 1 : 0;
    next.has_table = next.has_table || next.filled > 1 || split_titles > 1;
    next.lines_above += next.lines;
    next.bytes_above += next.bytes;
  }
  return {};
}

// An empty name becomes "column_2" by its position, and a repeated one "country_2" by its count.
// No new name equals another in any case, so --key finds the same column with or without them.
void MakeNamesDistinct(Names& names) {
  std::set<std::string> taken;
  for (const std::string& name : names) {
    taken.insert(text::LowerCase(name));
  }
  std::map<std::string, std::size_t> counts;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!names[i].empty() && ++counts[names[i]] == 1) {
      continue;
    }
    names[i] = names[i].empty() ? "column_" + std::to_string(i + 1)
                                : names[i] + "_" + std::to_string(counts[names[i]]);
    while (!taken.insert(text::LowerCase(names[i])).second) {
      names[i] += '_';
    }
  }
}

// The first column of a data frame holds the labels of its rows. pandas and R's write.csv leave its
// name empty, and R's write.table omits it. `below` is the text after the header.
void NameColumns(TableHeader& header, std::string_view below, const InputOptions& options) {
  Names& names = header.names;
  const bool may_have_index = !options.is_dump() && options.columns.empty();
  if (TableRow row; may_have_index && options.reads_r_table() &&
                    row.Parse(below, true, header.dialect).value_or(false) &&
                    HasRowLabel(row, header)) {
    names.insert(names.begin(), "");
  }
  header.written_names = names;
  if (may_have_index && names.front().empty()) {
    names.front() = IndexName(!ColumnsNamed(names, "index").empty());
  }
  if (!options.is_dump()) {
    MakeNamesDistinct(names);
  }
}

// A short row of one cell does not show the separator.
bool FitsColumns(std::size_t cells, const InputOptions& options) {
  return cells == options.columns.size() ||
         (options.pads_rows && cells < options.columns.size() && (cells > 1 || options.separator));
}

std::vector<HeaderCandidate> FittingCandidates(const std::vector<HeaderCandidate>& candidates,
                                               const InputOptions& options) {
  std::size_t widest = 0;
  for (const HeaderCandidate& row : candidates) {
    widest = std::max(widest, row.header.names.size());
  }
  std::vector<HeaderCandidate> fitting;
  std::ranges::copy_if(candidates, std::back_inserter(fitting), [&](const HeaderCandidate& row) {
    const Names& names = row.header.names;
    return !options.columns.empty() ? FitsColumns(names.size(), options)
           : options.names_column() ? !MissingColumn(names, options)
                                    : names.size() > 1 || widest == 1;
  });
  return fitting;
}

// Explains why no row fits, by the first one that looks like a header.
Error NoHeader(TextInput& input, const InputOptions& options,
               const std::vector<HeaderCandidate>& candidates) {
  const HeaderCandidate& likely =
      *std::ranges::min_element(candidates, {}, [](const HeaderCandidate& row) {
        return std::tuple(row.filled < 2, row.lines_above, ~row.filled);
      });
  const std::string_view marker = CommentMarkerOf(input.text(), options);
  const std::string comments = marker.empty() ? "" : "; " + AdviceOnComments(marker);
  const bool may_be_row = marker.empty() || (likely.header.names.size() > 1 &&
                                             !LooksLikeProseComment(input.text(), options));
  const bool may_be_padded =
      !options.is_dump() && !options.reads_padded_table() && !OffsetsOfRule(input.text()).empty();
  input.Consume(likely.bytes_above, likely.lines_above);
  if (options.columns.empty()) {
    return BadInput(NoSuchColumn(likely.header.names, options).context + comments +
                    (may_be_padded ? std::string("; ") + kPaddedTableAdvice : ""));
  }
  const std::string advice = AdviceOnEscapes(input.text().substr(0, likely.bytes),
                                             likely.header.dialect.separator, options);
  return BadInput("--columns has " + Counted(options.columns.size(), "name") +
                  ", but the row has " + Counted(likely.header.names.size(), "cell") +
                  (advice.empty() ? "" : ", and " + advice) +
                  (likely.header.names.size() < options.columns.size() && may_be_row
                       ? "; if rows omit their empty last cells, add --pad-rows and --separator"
                       : "") +
                  comments);
}

Result<std::vector<Dialect>> DialectsToTry(TextInput& input, const InputOptions& options) {
  FIRN_TRY_ASSIGN(const std::string separators, SeparatorsToTry(input, options));
  FIRN_TRY(input.Fill(kSearchedBytes));
  if (input.text().starts_with("┌─")) {
    return input.Locate(BadInput(
        "this table is drawn for a screen, which may shorten it: export it as CSV or JSON"));
  }
  const std::vector<std::size_t> offsets = options.reads_padded_table() && !options.separator
                                               ? OffsetsOfRule(input.text())
                                               : std::vector<std::size_t>();
  std::vector<Dialect> dialects;
  for (const char separator : offsets.empty() ? std::string_view(separators) : " ") {
    dialects.push_back({.separator = separator,
                        .has_quotes = options.has_quotes.value_or(true),
                        .escapes = options.escapes.value_or(Escapes::kNone),
                        .trims = options.trims,
                        .offsets = offsets,
                        .comment = options.comment.value_or("")});
  }
  return dialects;
}

Result<std::vector<HeaderCandidate>> FindCandidates(TextInput& input, const InputOptions& options) {
  FIRN_TRY_ASSIGN(const std::vector<Dialect> dialects, DialectsToTry(input, options));
  std::vector<HeaderCandidate> candidates;
  std::optional<Error> malformed;
  const bool searches_names = options.columns.empty() && options.names_column();
  while (true) {
    for (const Dialect& dialect : dialects) {
      const std::size_t before = candidates.size();
      const Result<void> added = AddCandidates(input, options, dialect, candidates);
      if (!searches_names && candidates.size() > before) {
        candidates.resize(before + 1);
      } else if (!added) {
        malformed = malformed.value_or(added.error());
      }
    }
    if (!candidates.empty() || malformed || input.reaches_end()) {
      break;
    }
    FIRN_TRY(input.ReadMore());
  }
  // Unless a name confirms it, a first row that no separator splits is no better than its error.
  const bool is_unconfirmed =
      malformed && (options.columns.size() > 1 || !options.names_column()) &&
      std::ranges::all_of(candidates, [](const auto& row) { return row.header.names.size() == 1; });
  if (!candidates.empty() && !is_unconfirmed) {
    return candidates;
  }
  const std::string_view line = input.text().substr(0, input.text().find('\n'));
  const std::string advice = AdviceOnEscapes(line, dialects.front().separator, options);
  return input.Locate(malformed && !advice.empty()
                          ? BadInput("the row is malformed, and " + advice)
                          : malformed.value_or(BadInput("found no header")));
}

// Leaves the input at the row that it returns, or that the error is about.
Result<HeaderCandidate> FindHeader(TextInput& input, const InputOptions& options) {
  FIRN_TRY_ASSIGN(std::vector<HeaderCandidate> candidates, FindCandidates(input, options));
  std::vector<HeaderCandidate> fitting = FittingCandidates(candidates, options);
  if (fitting.empty()) {  // The key may be a column that the load names.
    for (HeaderCandidate& row : candidates) {
      if (!row.has_table &&
          (row.filled > 1 || row.header.names.front().empty() || row.header.names.size() == 1)) {
        NameColumns(row.header, input.text().substr(row.bytes_above + row.bytes), options);
      }
    }
    fitting = FittingCandidates(candidates, options);
  }
  if (fitting.empty()) {
    return input.Locate(NoHeader(input, options, candidates));
  }
  const HeaderCandidate& first =
      *std::ranges::min_element(fitting, {}, &HeaderCandidate::lines_above);
  input.Consume(first.bytes_above, first.lines_above);
  // The name of a TSV file settles a tie in its header, and tab is tried first. That of a CSV file
  // does not, because spreadsheets in many countries save it with semicolons.
  const bool is_tsv = options.format == FileFormat::kTsv && options.columns.empty() &&
                      first.header.dialect.separator == '\t' && first.header.names.size() > 1;
  if (!is_tsv && std::ranges::count_if(fitting, [&](const HeaderCandidate& row) {
                   return row.lines_above == first.lines_above && row.header.names.size() > 1;
                 }) > 1) {
    return input.Locate(BadInput("several separators fit this row: choose one with --separator"));
  }
  return first;
}

Error TwoColumnsCalled(const std::string& name) {
  return BadInput("two columns are called " + Quoted(name) +
                  ": rename one, or replace the header with --skip and --columns");
}

Result<void> AssignColumns(TableHeader& header, const InputOptions& options) {
  const Names& names = header.names;
  const auto named = names.size() - static_cast<std::size_t>(std::ranges::count(names, ""));
  if (!std::ranges::all_of(names, IsValidUtf8) || MissingColumn(names, options) ||
      (options.is_dump() && named != 2)) {
    return NoSuchColumn(names, options);
  }
  for (const std::string& wanted : WantedColumns(options)) {
    const std::vector<std::size_t> columns = ColumnsNamed(names, wanted);
    if (columns.size() > 1) {
      return TwoColumnsCalled(wanted);
    }
    header.key_columns.push_back(columns.front());
  }
  if (options.is_dump() || options.value_field) {
    header.value_column = header.key_columns.back();
    header.key_columns.pop_back();
  }
  return {};
}

Result<void> ReportRepeatedNames(const TextInput& input, const TableHeader& header,
                                 const InputOptions& options) {
  const Names wanted = WantedColumns(options);
  Names renamed;
  for (std::size_t i = 0; i < header.names.size(); ++i) {
    const std::string& written = header.written_names[i];
    if (written.empty() || header.names[i] == written) {
      continue;
    }
    if (!ColumnsNamed(wanted, written).empty() && ColumnsNamed(wanted, header.names[i]).empty()) {
      return input.Locate(TwoColumnsCalled(written));
    }
    if (header.IsLoaded(i)) {
      renamed.push_back(header.names[i]);
    }
  }
  return renamed.empty()
             ? Result<void>()
             : options.warn(
                   input.Where(input.line()) + "columns that repeat a name are called " +
                   ColumnNames(renamed) +
                   ": to choose their names, replace the header with --skip and --columns");
}

// A number confirms no header, because "--key 1" may mean a position and match a cell of data.
bool ConfirmsHeader(const InputOptions& options) {
  return std::ranges::any_of(WantedColumns(options), [](const std::string& name) {
    return name.find_first_not_of("0123456789") != name.npos;
  });
}

// Without a name to look for, nothing tells a header from a title or a row of data.
Result<void> CheckUnnamedHeader(const TextInput& input, const TableHeader& header,
                                const InputOptions& options) {
  if (options.header_rows == 0) {
    const std::string_view marker = CommentMarkerOf(input.text(), options);
    return BadInput("the row " + ColumnNames(header.names) +
                    " may be a header or data: add --header-rows 1 if it is the header, name the "
                    "columns with --columns if it is data, or add --skip " +
                    std::to_string(input.line()) + " if it is a title" +
                    (marker.empty() ? "" : "; " + AdviceOnComments(marker)));
  }
  // A single column called "price, net" may hold decimal commas.
  const bool is_tsv_without_tabs = options.format == FileFormat::kTsv && header.names.size() > 1 &&
                                   header.dialect.separator != '\t';
  if (!options.separator && (header.dialect.skips_spaces || is_tsv_without_tabs)) {
    const std::string separator = Quoted({&header.dialect.separator, 1});
    return BadInput(separator + " may separate columns or be part of one name: add --separator " +
                    separator + ", or --separator tab if the table has one column");
  }
  return {};
}

}  // namespace

bool HasRowLabel(const TableRow& row, const TableHeader& header) {
  const std::vector<Cell>& cells = row.cells();
  const bool ends_with_separator = cells.back().text.empty() && !cells.back().is_quoted;
  return (header.dialect.separator == ' ' || header.dialect.separator == '\t') &&
         header.is_quoted && cells.front().is_quoted && cells.size() == header.names.size() + 1 &&
         !ends_with_separator;
}

Result<TableHeader> ReadTableHeader(TextInput& input, const InputOptions& options) {
  FIRN_TRY_ASSIGN(HeaderCandidate found, FindHeader(input, options));
  const std::string skip = "add --skip " + std::to_string(input.line() - 1);
  // Rows like those of the table may be data, which must not be dropped on a guess.
  if (found.has_table || (found.has_title && found.filled == 1)) {
    return input.Locate(BadInput("this looks like the header, but other rows precede it: " + skip +
                                 " to ignore them"));
  }
  if (found.has_title) {
    FIRN_TRY(options.warn(input.Where(input.line()) +
                          "the title above this header is not data: " + skip + " to confirm that"));
  }
  if (!options.columns.empty()) {
    found.header.names = options.columns;
    found.bytes = found.lines = 0;
  }
  if (found.header.written_names.empty()) {
    NameColumns(found.header, input.text().substr(found.bytes), options);
  }
  if (options.columns.empty() && !ConfirmsHeader(options)) {
    if (const Result<void> checked = CheckUnnamedHeader(input, found.header, options); !checked) {
      return input.Locate(checked.error());
    }
  }
  if (const Result<void> assigned = AssignColumns(found.header, options); !assigned) {
    return input.Locate(assigned.error());
  }
  found.header.line = input.line();
  found.header.comment_marker =
      options.columns.empty() ? CommentMarkerOf(input.text(), options) : "";
  FIRN_TRY(ReportRepeatedNames(input, found.header, options));
  input.Consume(found.bytes, found.lines);
  return std::move(found.header);
}

}  // namespace firn::transfer
