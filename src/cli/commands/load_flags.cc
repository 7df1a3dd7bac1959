// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/load_flags.h"

#include <algorithm>

#include "base/check.h"
#include "base/list_items.h"
#include "base/text/ascii.h"
#include "cli/transfer/row_numberer.h"

namespace firn::cli {
namespace {

void DeclareLoadTableFlags(const Command& command, LoadFlags& flags) {
  command.Bind("--separator", flags.separator, "CSV: one character, or 'tab' [by the header]");
  command.Bind("--columns", flags.columns, "CSV: comma-separated names, if there is no header");
  command
      .Bind("--header-rows", flags.header_rows, "CSV: rows of the header; the first has the names")
      .Check(InRange<std::uint32_t>(1, 1'000).Unlisted())
      .Excludes({"--columns"});
  command.Bind("--no-quotes", flags.ignores_quotes, "CSV: quotes are ordinary characters");
  command.Bind("--quotes", flags.has_quotes, "CSV: quotes enclose cells").Excludes({"--no-quotes"});
  command.Bind("--unescape", flags.unescapes, "CSV: backslashes begin escapes, and \\N is null");
  command
      .Bind("--unescape-quotes", flags.unescapes_quotes,
            "CSV: backslashes escape only quotes, as in R")
      .Excludes({"--unescape", "--no-quotes"});
  command.Bind("--keep-backslashes", flags.keeps_backslashes, "CSV: backslashes are text")
      .Excludes({"--unescape", "--unescape-quotes"});
  command.Bind("--null", flags.null_text, "CSV: this text without quotes is null");
  command.Bind("--comment", flags.comment, "CSV: skip lines that begin with this, such as '#'");
  command.Bind("--trim", flags.input.trims, "CSV: remove the spaces around cells");
  command.Bind("--pad-rows", flags.input.pads_rows, "CSV: rows may omit their empty last cells");
  command.Bind("--no-final-newline", flags.input.may_lack_last_line_end,
               "CSV: a last row without a line end is complete");
  command
      .Bind("--apostrophes", flags.apostrophes, "CSV: those that 'firn dump' adds for spreadsheets")
      .Check(OneOf({"keep", "remove"}));
}

Result<void> ReadLoadTableFlags(const Command& command, const LoadFlags& flags,
                                transfer::InputOptions& options) {
  using transfer::Escapes;
  options.header_rows = flags.header_rows;
  if (command.Has("--null")) {
    options.null_text = flags.null_text;
  }
  if (flags.comment.find_first_of("\r\n") != std::string::npos) {
    return transfer::BadInput("--comment must not contain a line end");
  }
  if (command.Has("--comment")) {
    options.comment = flags.comment;
  }
  if (!flags.apostrophes.empty()) {
    options.has_guards = flags.apostrophes == "remove";
  }
  if (flags.has_quotes || flags.ignores_quotes) {
    options.has_quotes = flags.has_quotes;
  }
  if (flags.unescapes || flags.unescapes_quotes || flags.keeps_backslashes) {
    options.escapes = flags.unescapes          ? Escapes::kAll
                      : flags.unescapes_quotes ? Escapes::kQuotes
                                               : Escapes::kNone;
  }
  const std::string& columns = flags.columns;
  for (std::size_t at = 0; !columns.empty() && at <= columns.size();) {  // Keeps empty names.
    const std::size_t end = std::min(columns.find(',', at), columns.size());
    options.columns.emplace_back(text::Trim(columns.substr(at, end - at), " \t\r\n\v\f"));
    at = end + 1;
  }
  const std::string& separator = flags.separator;
  if (separator == "tab" || separator == "\\t") {
    options.separator = '\t';
  } else if (separator.size() == 1 && separator.find_first_of("\"\r\n") != 0) {
    options.separator = separator.front();
  } else if (command.Has("--separator")) {
    return transfer::BadInput("--separator must be 'tab' or one ASCII character, not a quote");
  }
  return {};
}

}  // namespace

void LoadFlags::Declare(const Command& command) {
  command.Bind("FILE", paths, "Input files, or - for standard input").Required();
  command.Bind("--key", key_fields, "Comma-separated fields that make the key");
  command.Bind("--number-rows", input.numbers_rows, "End each key with the number of its row");
  command.Bind("--append", appends, "Continue after the highest number that is stored");
  command.Bind("--first-number", first_number, "Start at this number, and replace stored rows")
      .Placeholder("UINT")
      .Excludes({"--append"});
  command.Bind("--key-prefix", key_prefix, "Put this before every key");
  command.Bind("--key-separator", input.key_separator, "Put this between the fields of a key")
      .ShowDefault();
  command.Bind("--value", input.value_field, "Field that is the value [the row, as JSON]");
  command.Bind("--duplicates", duplicates, "If rows share a key: fail, or keep the first or last")
      .Check(OneOf({"fail", "first", "last"}))
      .ShowDefault();
  command.Bind("--dry-run", is_dry_run, "Check the files, show the first keys, and write nothing");
  strict.emplace(command);
  command.Bind("--bad-rows", bad_rows_path, "Set bad rows aside in this file, and load the others");
  command.Bind("--force", may_replace, "Overwrite the file of --bad-rows");
  command.Bind("--no-expiry", drops_expiry, "Ignore the expiry times and leases of a dump");
  command.Bind("--lifetime", lifetime, "A keyspace's default lifetime, if a dump has another")
      .Check(OneOf({"keep", "replace"}))
      .Excludes({"--no-expiry"});
  command.Bind("--format", format, "Format of each FILE [by its name or content]")
      .Check(OneOf({"json", "jsonl", "csv", "tsv"}));
  command.Bind("--encoding", input.encoding, "Encoding, such as windows-1252 [UTF-8]");
  command.Bind("--skip", skipped_lines, "Ignore this many lines at the start of each file");
  command.Bind("--array", input.array_field, "JSON: field that holds the rows, as in data.items");
  command.Bind("--transpose", input.transposes, "JSON: each field is a column, as pandas writes it")
      .Excludes({"--array"});
  command.Bind("--members", input.reads_members, "JSON: each field is a key with its value")
      .Excludes({"--transpose"});
  DeclareLoadTableFlags(command, *this);
  command.Bind("--memory", memory, "Memory for sorting and writing, at least 8MiB").ShowDefault();
  command
      .Bind("--temp-dir", temp_directory,
            "Where to sort what exceeds it [in --data, else $TMPDIR or /var/tmp]")
      .Check(ExistingDirectory().Unlisted());
  command
      .Bind("--resume-from", resume_from,
            "Continue a failed load into a cluster, as it has printed")
      .Excludes({"--dry-run"});
  command.Bind("--progress", shows_progress, "Show progress even without a terminal");
}

Result<transfer::InputOptions> LoadFlags::ReadInputOptions(const Command& command,
                                                           const ClientContext& context) const {
  transfer::InputOptions options = input;
  options.skipped_lines = skipped_lines;
  options.key_fields = ListItems(key_fields);
  if (command.Has("--key") && options.key_fields.empty()) {
    return transfer::BadInput("--key must name a field");
  }
  if (options.is_dump() && (command.Has("--value") || command.Has("--key-separator"))) {
    return transfer::BadInput("--value and --key-separator require --key");
  }
  if (options.is_dump() && (command.Has("--null") || unescapes)) {
    return transfer::BadInput("--null and --unescape require --key or --number-rows");
  }
  if (!options.numbers_rows && (appends || command.Has("--first-number"))) {
    return transfer::BadInput("--append and --first-number require --number-rows");
  }
  if (first_number.empty() || first_number.size() > transfer::RowNumberer::kDigits ||
      first_number.find_first_not_of("0123456789") != std::string::npos) {
    return transfer::BadInput("--first-number must be a decimal number of at most 12 digits");
  }
  options.first_number = std::stoull(first_number);
  if (appends && !resume_from.empty()) {
    return transfer::BadInput(
        "--append would give the rows new numbers: replace it with the --first-number that the "
        "failed load printed");
  }
  if (command.Has("--bad-rows") && (bad_rows_path.empty() || bad_rows_path == "-")) {
    return transfer::BadInput("--bad-rows must name a file");
  }
  FIRN_TRY_ASSIGN(options.key_prefix, context.Decode(key_prefix));
  FIRN_TRY_ASSIGN(options.key_separator, context.Decode(input.key_separator));
  FIRN_TRY(ReadLoadTableFlags(command, *this, options));
  return options;
}

}  // namespace firn::cli
