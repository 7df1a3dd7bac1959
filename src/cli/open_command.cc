// SPDX-License-Identifier: Apache-2.0
//
// `firn open` is a shell for an embedded database, with history and completion on a terminal.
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
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "cli/commands.h"
#include "cli/notation.h"
#include "cli/output.h"
#include "cli/places.h"
#include "firn/database.h"
#include "firn/result.h"

namespace firn::cli {

// --- Shell.
//
// Executes one command per line, with whitespace between words. Keys and values are escaped text
// (notation.h), quoted if they contain spaces.

class Shell {
 public:
  explicit Shell(Database database) : database_(std::move(database)) {}

  // Returns the output to print. The quit command sets ended().
  Result<std::string> Run(const std::string& line);
  bool ended() const { return ended_; }
  // The current keyspace; empty for the database itself.
  const std::string& keyspace() const { return name_; }
  Result<void> Close() { return database_.Close(); }

  // Returns the commands with this prefix.
  static std::vector<std::string> Complete(std::string_view begin);

 private:
  using Words = std::vector<std::string>;
  struct Command {
    std::string_view name;
    std::string_view words;  // Argument synopsis.
    std::string_view about;
    std::size_t least;  // Minimum and maximum number of arguments.
    std::size_t most;
    Result<std::string> (Shell::*run)(const Words& words);
  };
  static const std::vector<Command>& Commands();

  Database& target() { return keyspace_ ? *keyspace_ : database_; }

  Result<std::string> Get(const Words& words);
  Result<std::string> Put(const Words& words);
  Result<std::string> Delete(const Words& words);
  Result<std::string> Scan(const Words& words);
  Result<std::string> Count(const Words& words);
  Result<std::string> Keyspaces(const Words& words);
  Result<std::string> Use(const Words& words);
  Result<std::string> Levels(const Words& words);
  Result<std::string> Stats(const Words& words);
  Result<std::string> Flush(const Words& words);
  Result<std::string> Compact(const Words& words);
  Result<std::string> Help(const Words& words);
  Result<std::string> Quit(const Words& words);

  Database database_;
  std::optional<Database> keyspace_;
  std::string name_;
  bool ended_ = false;
};

namespace {

constexpr std::uint64_t kScanned = 50;  // Default scan limit.

std::string Shown(std::string_view bytes) { return Write(Notation::kEscaped, bytes); }

Error Unusable(std::string text) { return {ErrorCode::kInvalidArgument, std::move(text)}; }

// Splits a line into decoded words. Quoting may start mid-word, and \" is a literal quote.
Result<std::vector<std::string>> WordsOf(std::string_view line) {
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
    return Unusable("a quote has no end");
  }
  FIRN_TRY(end_word());
  return words;
}

Result<std::uint64_t> NumberOf(const std::string& word) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  if (error != std::errc() || end != word.data() + word.size()) {
    return Unusable("'" + Shown(word) + "' is no number");
  }
  return number;
}

}  // namespace

const std::vector<Shell::Command>& Shell::Commands() {
  static const std::vector<Command> commands = {
      {"get", "KEY", "its value", 1, 1, &Shell::Get},
      {"put", "KEY VALUE", "sets it", 2, 2, &Shell::Put},
      {"delete", "KEY", "deletes it", 1, 1, &Shell::Delete},
      {"scan", "[PREFIX [COUNT]]", "entries in order, 50 where nothing is said", 0, 2,
       &Shell::Scan},
      {"count", "[PREFIX]", "how many keys there are", 0, 1, &Shell::Count},
      {"keyspaces", "", "their names", 0, 0, &Shell::Keyspaces},
      {"use", "[KEYSPACE]", "what follows is for it, or for the database itself", 0, 1,
       &Shell::Use},
      {"levels", "", "the levels of the tree and their tables", 0, 0, &Shell::Levels},
      {"stats", "", "what reads and writes have cost since it was opened", 0, 0, &Shell::Stats},
      {"flush", "", "writes the memtable as a table", 0, 0, &Shell::Flush},
      {"compact", "", "merges all tables", 0, 0, &Shell::Compact},
      {"help", "", "this", 0, 0, &Shell::Help},
      {"quit", "", "closes the database and ends, as the end of input does", 0, 0, &Shell::Quit},
  };
  return commands;
}

std::vector<std::string> Shell::Complete(std::string_view begin) {
  std::vector<std::string> names;
  for (const Command& command : Commands()) {
    if (command.name.starts_with(begin)) {
      names.emplace_back(command.name);
    }
  }
  return names;
}

Result<std::string> Shell::Run(const std::string& line) {
  FIRN_TRY_ASSIGN(Words words, WordsOf(line));
  if (words.empty()) {
    return std::string();
  }
  const std::string name = std::move(words.front());
  words.erase(words.begin());
  const auto command = std::ranges::find(Commands(), name, &Command::name);
  if (command == Commands().end()) {
    return Unusable("there is no command '" + Shown(name) + "': help lists them");
  }
  if (words.size() < command->least || words.size() > command->most) {
    return Unusable("say " + std::string(command->name) +
                    (command->words.empty() ? "" : " " + std::string(command->words)));
  }
  return (this->*command->run)(words);
}

Result<std::string> Shell::Get(const Words& words) {
  FIRN_TRY_ASSIGN(const std::optional<std::string> value, target().Get(words[0]));
  return value ? Shown(*value) + "\n"
               : Result<std::string>(Error{ErrorCode::kNotFound, "no key " + Shown(words[0])});
}

Result<std::string> Shell::Put(const Words& words) {
  FIRN_TRY(target().Put(words[0], words[1]));
  return std::string();
}

Result<std::string> Shell::Delete(const Words& words) {
  FIRN_TRY(target().Delete(words[0]));
  return std::string();
}

Result<std::string> Shell::Scan(const Words& words) {
  std::uint64_t left = kScanned;
  if (words.size() > 1) {
    FIRN_TRY_ASSIGN(left, NumberOf(words[1]));
  }
  Iterator iterator = target().NewIterator(
      {.prefix = words.empty() ? std::string() : words[0], .fill_cache = false});
  std::string text;
  for (iterator.SeekToFirst(); iterator.valid() && left > 0; iterator.Next(), --left) {
    text += Shown(iterator.key()) + "  " + Shown(iterator.value()) + "\n";
  }
  FIRN_TRY(iterator.status());
  return iterator.valid() ? text + "and more: say how many, scan PREFIX COUNT\n" : text;
}

Result<std::string> Shell::Count(const Words& words) {
  Iterator iterator = target().NewIterator(
      {.prefix = words.empty() ? std::string() : words[0], .fill_cache = false});
  std::uint64_t count = 0;
  for (iterator.SeekToFirst(); iterator.valid(); iterator.Next()) {
    ++count;
  }
  FIRN_TRY(iterator.status());
  return std::to_string(count) + "\n";
}

Result<std::string> Shell::Keyspaces(const Words& /*words*/) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, database_.Keyspaces());
  std::string text;
  for (const std::string& name : names) {
    text += Shown(name) + "\n";
  }
  return text;
}

// Does not create a missing keyspace, since the name is probably a typo.
Result<std::string> Shell::Use(const Words& words) {
  if (words.empty()) {
    keyspace_.reset();
    name_.clear();
    return std::string();
  }
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, database_.Keyspaces());
  if (std::ranges::find(names, words[0]) == names.end()) {
    return Error{ErrorCode::kNotFound, "no keyspace " + Shown(words[0])};
  }
  FIRN_TRY_ASSIGN(Database keyspace, database_.Keyspace(words[0]));
  keyspace_.emplace(std::move(keyspace));
  name_ = words[0];
  return std::string();
}

Result<std::string> Shell::Levels(const Words& /*words*/) {
  std::vector<TextRow> levels{{"LEVEL", "TABLES", "SIZE", "LIMIT"}};
  std::vector<TextRow> tables{{"LEVEL", "TABLE", "SIZE", "ENTRIES", "FROM", "TO"}};
  for (const LevelInfo& level : database_.Levels()) {
    levels.push_back({std::to_string(level.level), std::to_string(level.tables.size()),
                      Bytes(level.total_bytes), Bytes(level.max_bytes)});
    for (const TableInfo& table : level.tables) {
      tables.push_back({std::to_string(level.level), table.name, Bytes(table.size_bytes),
                        std::to_string(table.entries), Shown(table.min_key), Shown(table.max_key)});
    }
  }
  return TextTable(levels) + (tables.size() > 1 ? "\n" + TextTable(tables) : "");
}

Result<std::string> Shell::Stats(const Words& /*words*/) {
  return Describe(database_.GetStatistics());
}

Result<std::string> Shell::Flush(const Words& /*words*/) {
  FIRN_TRY(database_.Flush());
  return std::string();
}

Result<std::string> Shell::Compact(const Words& /*words*/) {
  FIRN_TRY_ASSIGN(const CompactionResult result, database_.CompactRange());
  return std::to_string(result.tables_merged) + " tables became " +
         std::to_string(result.tables_written) + "\n";
}

Result<std::string> Shell::Help(const Words& /*words*/) {
  std::vector<TextRow> rows{{"COMMAND", "WHAT IT DOES"}};
  for (const Command& command : Commands()) {
    rows.push_back({std::string(command.name) + (command.words.empty() ? "" : " ") +
                        std::string(command.words),
                    std::string(command.about)});
  }
  return TextTable(rows) + "\nA key or value with blanks stands in quotes; \\xNN is any byte.\n";
}

Result<std::string> Shell::Quit(const Words& /*words*/) {
  ended_ = true;
  return std::string();
}

// --- Line editing and main loop.

namespace {

// readline calls this generator until it returns null.
char* NextCompletion(const char* begin, int state) {
  static std::vector<std::string> left;
  if (state == 0) {
    left = Shell::Complete(begin);
  }
  if (left.empty()) {
    return nullptr;
  }
  char* const next = strdup(left.front().c_str());  // Freed by the library.
  left.erase(left.begin());
  return next;
}

// Completes only the first word; the rest are keys.
char** CompleteVerb(const char* begin, int start, int /*end*/) {
  rl_attempted_completion_over = 1;
  return start == 0 ? rl_completion_matches(begin, NextCompletion) : nullptr;
}

class Lines {
 public:
  Lines() : is_terminal_(isatty(STDIN_FILENO) != 0 && isatty(STDOUT_FILENO) != 0) {
    if (is_terminal_) {
      // libedit drops characters that are invalid in the locale, but keys are always UTF-8.
      if (std::setlocale(LC_CTYPE, "") == nullptr || MB_CUR_MAX == 1) {
        std::setlocale(LC_CTYPE, "C.UTF-8");
      }
      rl_attempted_completion_function = CompleteVerb;
      using_history();
      if (const char* home = std::getenv("HOME")) {
        history_ = std::string(home) + "/.firn_history";
        read_history(history_.c_str());
      }
    }
  }

  // Returns nullopt at the end of input.
  std::optional<std::string> Next(const std::string& prompt) const {
    if (!is_terminal_) {
      std::string line;
      return std::getline(std::cin, line) ? std::optional(line) : std::nullopt;
    }
    const std::unique_ptr<char, decltype(&std::free)> line(readline(prompt.c_str()), &std::free);
    if (line == nullptr) {
      std::puts("");
      return std::nullopt;
    }
    if (*line != '\0') {
      add_history(line.get());
      if (!history_.empty()) {
        write_history(history_.c_str());  // Save now, because Ctrl-C kills the process.
      }
    }
    return std::string(line.get());
  }

 private:
  const bool is_terminal_;
  std::string history_;  // History file; empty if there is none.
};

}  // namespace

int OpenShell(const OpenArguments& arguments) {
  if (const Result<void> free = RequireNoNode(arguments.directory);
      !arguments.is_read_only && !free) {
    return Fail("open", free.error());
  }
  Result<Database> database =
      Database::Open(arguments.directory,
                     {.create_if_missing = arguments.creates, .read_only = arguments.is_read_only});
  if (!database) {
    return Fail("open", database.error());
  }
  Shell shell(*std::move(database));
  const Lines lines;
  int exit_code = kOk;
  while (!shell.ended()) {
    const std::optional<std::string> line =
        lines.Next(shell.keyspace().empty() ? "firn> " : "firn " + shell.keyspace() + "> ");
    if (!line) {
      break;
    }
    const Result<std::string> said = shell.Run(*line);
    if (said) {
      std::fputs(said->c_str(), stdout);
      std::fflush(stdout);
    } else {
      std::fprintf(stderr, "%s\n", said.error().Describe().c_str());
      exit_code = kFailed;
    }
  }
  if (const Result<void> closed = shell.Close(); !closed) {
    return Fail("open", closed.error());
  }
  return exit_code;
}

}  // namespace firn::cli
