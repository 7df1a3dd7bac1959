// SPDX-License-Identifier: Apache-2.0
//
// `firn open` is a shell for an embedded database, with history and completion on a terminal. It
// executes one command per line, with whitespace between words. Keys and values are escaped text
// (cli/notation.h), quoted if they contain spaces.
#include <editline/readline.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <clocale>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "cli/blob_file_table.h"
#include "cli/byte_count.h"
#include "cli/command_line.h"
#include "cli/commands/commands.h"
#include "cli/input.h"
#include "cli/notation.h"
#include "cli/path_kind.h"
#include "cli/text_table.h"
#include "firn/database.h"
#include "firn/result.h"

namespace firn::cli {
namespace {

using Words = std::vector<std::string>;

constexpr std::uint64_t kTerminalScanLimit = 50;

std::string Escape(std::string_view bytes) { return Write(Notation::kEscaped, bytes); }

Error SyntaxError(std::string text) { return {ErrorCode::kInvalidArgument, std::move(text)}; }

// Splits a line into decoded words. Quoting may start mid-word, and \" is a literal quote.
Result<std::vector<std::string>> Tokenize(std::string_view line) {
  std::vector<std::string> words;
  std::string word;
  bool is_word = false;
  bool is_quoted = false;
  const auto end_word = [&]() -> Result<void> {
    if (is_word) {
      FIRN_TRY_ASSIGN(std::string bytes, Read(Notation::kEscaped, word));
      words.push_back(std::move(bytes));
      word.clear();
      is_word = false;
    }
    return {};
  };
  for (std::size_t i = 0; i < line.size(); ++i) {
    const char byte = line[i];
    if (byte == '\\' && i + 1 < line.size()) {
      is_word = true;
      const char next = line[++i];
      word.append(next == '"' || next == ' ' ? "" : "\\").push_back(next);
    } else if (byte == '"') {
      is_word = true;
      is_quoted = !is_quoted;
    } else if (!is_quoted && (byte == ' ' || byte == '\t')) {
      FIRN_TRY(end_word());
    } else {
      is_word = true;
      word.push_back(byte);
    }
  }
  if (is_quoted) {
    return SyntaxError("unterminated quote");
  }
  FIRN_TRY(end_word());
  return words;
}

// Points out pasted text, such as a Windows path or JSON, that Tokenize changes.
void WarnOfChangedText(std::string_view line) {
  if (const std::string_view escape = FindEscape(line, "ntr0"); !escape.empty()) {
    std::fprintf(stderr, "warning: \\%c is read as an escape; write \\\\ for a backslash\n",
                 escape[1]);
  }
  const auto is_blank = [line](std::size_t at) {
    return at >= line.size() || line[at] == ' ' || line[at] == '\t';
  };
  for (std::size_t at = 1; at < line.size(); at += line[at] == '\\' ? 2U : 1U) {
    if (line[at] == '"' && !is_blank(at - 1) && !is_blank(at + 1)) {
      std::fputs("warning: quotes within a word are removed; write \\\" for a quote\n", stderr);
      return;
    }
  }
}

Result<std::uint64_t> ParseCount(const std::string& word) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  if (error != std::errc() || end != word.data() + word.size()) {
    return SyntaxError("'" + Escape(word) + "' is not a number");
  }
  return number;
}

class Shell {
 public:
  explicit Shell(Database& database) : database_(database) {}

  std::string Prompt() const { return name_.empty() ? "firn> " : "firn " + name_ + "> "; }
  bool ended() const { return ended_; }

  // The commands. Each returns the output to print.
  Result<std::string> Get(const Words& words) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> value, target().Get(words[0]));
    return value ? Escape(*value) + "\n"
                 : Result<std::string>(
                       Error{ErrorCode::kNotFound, "no such key: " + Escape(words[0])});
  }

  Result<std::string> Put(const Words& words) {
    FIRN_TRY(target().Put(words[0], words[1]));
    return std::string();
  }

  Result<std::string> Delete(const Words& words) {
    FIRN_TRY(target().Delete(words[0]));
    return std::string();
  }

  // Prints as it reads, because the result may not fit in memory.
  Result<std::string> Scan(const Words& words) {
    std::uint64_t left =
        isatty(STDOUT_FILENO) != 0 ? kTerminalScanLimit : std::numeric_limits<std::uint64_t>::max();
    if (words.size() > 1) {
      FIRN_TRY_ASSIGN(left, ParseCount(words[1]));
    }
    Iterator iterator = target().NewIterator(
        {.prefix = words.empty() ? std::string() : words[0], .fill_cache = false});
    for (iterator.SeekToFirst(); iterator.valid() && left > 0; iterator.Next(), --left) {
      const std::string line = Escape(iterator.key()) + "  " + Escape(iterator.value()) + "\n";
      if (std::fputs(line.c_str(), stdout) == EOF) {
        return std::string();  // RunShell notices it.
      }
    }
    FIRN_TRY(iterator.status());
    return std::string(iterator.valid() ? "and more: say how many, scan PREFIX COUNT\n" : "");
  }

  Result<std::string> Count(const Words& words) {
    Iterator iterator = target().NewIterator(
        {.prefix = words.empty() ? std::string() : words[0], .fill_cache = false});
    std::uint64_t count = 0;
    for (iterator.SeekToFirst(); iterator.valid(); iterator.Next()) {
      ++count;
    }
    FIRN_TRY(iterator.status());
    return std::to_string(count) + "\n";
  }

  Result<std::string> Keyspaces(const Words& /*words*/) {
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, database_.Keyspaces());
    std::string text;
    for (const std::string& name : names) {
      text += Escape(name) + "\n";
    }
    return text;
  }

  // Does not create a missing keyspace, since the name is probably a typo.
  Result<std::string> Use(const Words& words) {
    if (words.empty()) {
      keyspace_.reset();
      name_.clear();
      return std::string();
    }
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, database_.Keyspaces());
    if (std::ranges::find(names, words[0]) == names.end()) {
      return Error{ErrorCode::kNotFound, "no such keyspace: " + Escape(words[0])};
    }
    FIRN_TRY_ASSIGN(Database keyspace, database_.Keyspace(words[0]));
    keyspace_.emplace(std::move(keyspace));
    name_ = words[0];
    return std::string();
  }

  Result<std::string> Levels(const Words& /*words*/) {
    std::vector<TextRow> levels{{"LEVEL", "TABLES", "SIZE", "LIMIT"}};
    std::vector<TextRow> tables{{"LEVEL", "TABLE", "SIZE", "ENTRIES", "FROM", "TO"}};
    for (const LevelInfo& level : database_.Levels()) {
      levels.push_back({std::to_string(level.level), std::to_string(level.tables.size()),
                        Bytes(level.total_bytes), Bytes(level.max_bytes)});
      for (const TableInfo& table : level.tables) {
        tables.push_back({std::to_string(level.level), table.name, Bytes(table.size_bytes),
                          std::to_string(table.entries), Escape(table.min_key),
                          Escape(table.max_key)});
      }
    }
    return TextTable(levels) + (tables.size() > 1 ? "\n" + TextTable(tables) : "") +
           BlobFileTable(database_.BlobFiles());
  }

  Result<std::string> Stats(const Words& /*words*/) { return Describe(database_.GetStatistics()); }

  Result<std::string> Flush(const Words& /*words*/) {
    FIRN_TRY(database_.Flush());
    return std::string();
  }

  Result<std::string> Compact(const Words& /*words*/) {
    FIRN_TRY_ASSIGN(const CompactionResult result, database_.CompactRange());
    return std::to_string(result.tables_merged) + " tables became " +
           std::to_string(result.tables_written) + "\n";
  }

  Result<std::string> Help(const Words& words);

  Result<std::string> Quit(const Words& /*words*/) {
    ended_ = true;
    return std::string();
  }

 private:
  Database& target() { return keyspace_ ? *keyspace_ : database_; }

  Database& database_;
  std::optional<Database> keyspace_;
  std::string name_;  // The current keyspace; empty for the database itself.
  bool ended_ = false;
};

struct ShellCommand {
  std::string_view name() const { return usage.substr(0, usage.find(' ')); }

  std::string_view usage;
  std::string_view summary;
  std::size_t min_arguments;
  std::size_t max_arguments;
  Result<std::string> (Shell::*run)(const Words& words);
};

constexpr ShellCommand kShellCommands[] = {
    {"get KEY", "read a key", 1, 1, &Shell::Get},
    {"put KEY VALUE", "write a key", 2, 2, &Shell::Put},
    {"delete KEY", "delete a key", 1, 1, &Shell::Delete},
    {"scan [PREFIX [COUNT]]", "list entries in order; a terminal gets 50", 0, 2, &Shell::Scan},
    {"count [PREFIX]", "count keys", 0, 1, &Shell::Count},
    {"keyspaces", "list the keyspaces", 0, 0, &Shell::Keyspaces},
    {"use [KEYSPACE]", "switch to a keyspace, or back to the default", 0, 1, &Shell::Use},
    {"levels", "show the levels and their tables", 0, 0, &Shell::Levels},
    {"stats", "show statistics since the database was opened", 0, 0, &Shell::Stats},
    {"flush", "flush the memtable", 0, 0, &Shell::Flush},
    {"compact", "compact all tables", 0, 0, &Shell::Compact},
    {"help", "show this help", 0, 0, &Shell::Help},
    {"quit", "close the database and exit", 0, 0, &Shell::Quit},
};

Result<std::string> Shell::Help(const Words& /*words*/) {
  std::vector<TextRow> rows{{"COMMAND", "DESCRIPTION"}};
  for (const ShellCommand& command : kShellCommands) {
    rows.push_back({std::string(command.usage), std::string(command.summary)});
  }
  return TextTable(rows) +
         "\nQuote keys and values that contain spaces. \\xNN is any byte, \\\\ a backslash and "
         "\\\" a quote.\n";
}

Result<std::string> Execute(Shell& shell, std::string_view line) {
  FIRN_TRY_ASSIGN(line, StripSavedLine(line));
  FIRN_TRY_ASSIGN(Words words, Tokenize(line));
  WarnOfChangedText(line);
  if (words.empty()) {
    return std::string();
  }
  const auto* command = std::ranges::find(kShellCommands, words[0], &ShellCommand::name);
  if (command == std::end(kShellCommands)) {
    return SyntaxError("unknown command '" + Escape(words[0]) + "'; try 'help'");
  }
  words.erase(words.begin());
  if (words.size() < command->min_arguments || words.size() > command->max_arguments) {
    return SyntaxError("usage: " + std::string(command->usage));
  }
  return (shell.*command->run)(words);
}

// readline calls this generator with `index` 0, 1, … until it returns null, and frees the results.
char* NextCompletion(const char* prefix, int index) {
  for (const ShellCommand& command : kShellCommands) {
    if (command.name().starts_with(prefix) && index-- == 0) {
      return strndup(command.name().data(), command.name().size());
    }
  }
  return nullptr;
}

// Completes only the first word; the rest are keys.
char** CompleteCommand(const char* begin, int start, int /*end*/) {
  rl_attempted_completion_over = 1;
  return start == 0 ? rl_completion_matches(begin, NextCompletion) : nullptr;
}

class LineEditor {
 public:
  LineEditor() : is_terminal_(isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0) {
    if (is_terminal_) {
      // libedit drops characters that are invalid in the locale, but keys are always UTF-8.
      if (std::setlocale(LC_CTYPE, "") == nullptr || MB_CUR_MAX == 1) {
        std::setlocale(LC_CTYPE, "C.UTF-8");
      }
      rl_attempted_completion_function = CompleteCommand;
      using_history();
      if (const char* home = std::getenv("HOME")) {
        history_ = std::string(home) + "/.firn_history";
        read_history(history_.c_str());
      }
    }
  }

  // Returns nullopt at the end of input.
  Result<std::optional<std::string>> Next(const std::string& prompt) const {
    if (!is_terminal_) {
      FIRN_TRY_ASSIGN(InputLines lines, InputLines::Open("-", stdin));
      return lines.Next();
    }
    const std::unique_ptr<char, decltype(&std::free)> line(readline(prompt.c_str()), &std::free);
    if (line == nullptr) {
      std::puts("");
      return std::optional<std::string>();
    }
    if (*line != '\0') {
      add_history(line.get());
      if (!history_.empty()) {
        write_history(history_.c_str());  // Save now, because Ctrl-C kills the process.
      }
    }
    return std::optional<std::string>(line.get());
  }

 private:
  const bool is_terminal_;
  std::string history_;  // History file; empty if there is none.
};

// Returns kFailed if any command failed. Stops once output is lost, which main reports.
Result<int> RunShell(Database& database) {
  Shell shell(database);
  const LineEditor editor;
  int exit_code = kOk;
  while (!shell.ended() && std::ferror(stdout) == 0) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> line, editor.Next(shell.Prompt()));
    if (!line) {
      break;
    }
    const Result<std::string> output = Execute(shell, *line);
    if (output) {
      std::fputs(output->c_str(), stdout);
      std::fflush(stdout);
    } else {
      std::fprintf(stderr, "%s\n", output.error().Describe().c_str());
      exit_code = kFailed;
    }
  }
  return exit_code;
}

}  // namespace

void AddOpenCommand(const Command& firn) {
  const Command command = firn.Add("open", "Open a shell on an embedded database", R"(Examples:
  firn open /var/lib/app                 then: scan user: / put user:1 "Alice B." / levels / help
  echo 'scan user: 1000' | firn open /var/lib/app --read-only

Reads one command per line, with history and completion on a terminal. If another process has the
database open, open a checkpoint or a copy instead.)");
  const auto& directory = command.Required("DIR", "Database directory");
  const bool& create = command.Flag("--create", "Create the database if it is missing");
  const bool& read_only = command.Flag("--read-only", "Open the database read-only");
  command.Run([&]() -> Result<int> {
    if (!read_only) {
      FIRN_TRY(RejectNodeDirectory(directory));
    }
    FIRN_TRY(create ? RequireTarget(directory, {PathKind::kDatabase})
                    : RequireSource(directory, PathKind::kDatabase));
    FIRN_TRY_ASSIGN(Database database, Database::Open(directory, {.create_if_missing = create,
                                                                  .read_only = read_only}));
    Result<int> exit_code = RunShell(database);
    FIRN_TRY(database.Close());
    return exit_code;
  });
}

}  // namespace firn::cli
