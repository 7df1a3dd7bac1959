// SPDX-License-Identifier: Apache-2.0
#include "cli/store/shell.h"

#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdio>
#include <limits>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/common/blob_file_table.h"
#include "cli/common/json_output.h"
#include "cli/common/notation.h"
#include "cli/common/text_table.h"
#include "cli/store/key_actions.h"
#include "cli/store/shell_words.h"

namespace firn::cli {
namespace {

using Words = std::vector<std::string>;

constexpr std::uint64_t kTerminalScanLimit = 50;
constexpr const char* kPutUsage = "put KEY VALUE [--ttl TIME]";
constexpr const char* kDelUsage = "del KEY, or del --prefix PREFIX [--yes]";

std::string Escape(std::string_view bytes) { return Write(Notation::kEscaped, bytes); }

Error SyntaxError(std::string text) { return {ErrorCode::kInvalidArgument, std::move(text)}; }

Result<std::uint64_t> ParseCount(const std::string& word) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  if (error != std::errc() || end != word.data() + word.size()) {
    return SyntaxError("'" + Escape(word) +
                       "' is not a number: in the shell, scan takes a prefix and a count");
  }
  return number;
}

// The commands. Each gets its arguments, and prints its output.
class ShellCommands {
 public:
  explicit ShellCommands(ShellSession& session)
      : session_(session), actions_{session.context, session.store, true} {}

  Outcome Get(const Words& words) {
    FIRN_TRY_ASSIGN(const std::string key, Argument(words, 0));
    FIRN_TRY_ASSIGN(const bool is_found, actions_.Get(key));
    if (!is_found && !session_.context.is_json) {
      const Error miss{ErrorCode::kNotFound, "no such key: " + session_.context.Encode(key)};
      std::fprintf(stderr, "%s\n", miss.Describe().c_str());
      NoteMiss(SpanOfKey(key));
    }
    return is_found ? kOk : kFailed;
  }

  Outcome Put(const Words& words) {
    FIRN_TRY_ASSIGN(const std::string key, Argument(words, 0));
    FIRN_TRY_ASSIGN(const std::string value, Argument(words, 1));
    FIRN_TRY_ASSIGN(const Ttl ttl, words.size() == 4 ? ParseTtl(words[3]) : Ttl());
    FIRN_TRY(actions_.Write({.key = key, .value = value}, ttl));
    return kOk;
  }

  Outcome Increment(const Words& words) {
    FIRN_TRY_ASSIGN(const std::string key, Argument(words, 0));
    FIRN_TRY_ASSIGN(const std::int64_t number,
                    ParseIncrement(words.size() % 2 == 0 ? words[1] : "1"));
    FIRN_TRY_ASSIGN(const Ttl ttl, words.size() > 2 ? ParseTtl(words.back()) : Ttl());
    FIRN_TRY(actions_.Increment(key, number, ttl));
    return kOk;
  }

  Outcome Delete(const Words& words) {
    FIRN_TRY_ASSIGN(const std::string key, Argument(words, 0));
    FIRN_TRY(actions_.Write({.key = key, .is_delete = true}));
    if (isatty(STDIN_FILENO) != 0) {  // A script would pay for the look at each of its keys.
      NoteMiss(SpanOfKey(key));
    }
    return kOk;
  }

  Outcome Del(const Words& words) {
    if (words.size() == 1) {
      return Delete(words);
    }
    FIRN_TRY_ASSIGN(const std::string prefix, Argument(words, 1));
    FIRN_TRY_ASSIGN(const WriteOutcome deleted, actions_.DeletePrefix(prefix, words.size() == 3));
    if (deleted.keys == std::uint64_t{0}) {
      NoteMiss(SpanOfPrefix(prefix));
    }
    return kOk;
  }

  Outcome Scan(const Words& words) {
    std::uint64_t lines =
        isatty(STDOUT_FILENO) != 0 ? kTerminalScanLimit : std::numeric_limits<std::uint64_t>::max();
    if (words.size() > 1) {
      FIRN_TRY_ASSIGN(lines, ParseCount(words[1]));
    }
    FIRN_TRY_ASSIGN(const std::string prefix, Argument(words, 0));
    // The largest count wraps around to no limit.
    FIRN_TRY_ASSIGN(const std::uint64_t count,
                    actions_.Scan({.keys = SpanOfPrefix(prefix), .limit = lines + 1}, lines));
    if (count > lines) {
      std::fputs("and more: say how many, scan PREFIX COUNT\n",
                 session_.context.is_json ? stderr : stdout);
    } else if (count == 0) {
      NoteMiss(SpanOfPrefix(prefix));
    }
    return kOk;
  }

  Outcome Count(const Words& words) {
    FIRN_TRY_ASSIGN(const std::string prefix, Argument(words, 0));
    FIRN_TRY_ASSIGN(const std::uint64_t count, actions_.Count(SpanOfPrefix(prefix)));
    if (count == 0) {
      NoteMiss(SpanOfPrefix(prefix));
    }
    return kOk;
  }

  Outcome SetJson(const Words& words) {
    if (words[0] != "on" && words[0] != "off") {
      return SyntaxError("usage: json on|off");
    }
    session_.context.is_json = words[0] == "on";
    return kOk;
  }

  Outcome Keyspaces(const Words& /*words*/) {
    FIRN_TRY_ASSIGN(const std::vector<std::string> names, session_.store.ListKeyspaces());
    for (const std::string& name : names) {
      JsonObject json;
      AddBytes(json, "keyspace", name, Notation::kLiteral);
      session_.context.PrintResult(json, Escape(name) + "\n");
    }
    return kOk;
  }

  Outcome Use(const Words& words) {
    FIRN_TRY(session_.store.SelectKeyspace(words.empty() ? std::nullopt : std::optional(words[0])));
    session_.keyspace = words.empty() ? "" : words[0];
    return kOk;
  }

  Outcome Levels(const Words& /*words*/) {
    std::vector<TextRow> levels{{"LEVEL", "TABLES", "SIZE", "LIMIT"}};
    std::vector<TextRow> tables{{"LEVEL", "TABLE", "SIZE", "ENTRIES", "FROM", "TO"}};
    for (const LevelInfo& level : database().Levels()) {
      levels.push_back({std::to_string(level.level), std::to_string(level.tables.size()),
                        text::RoundedSize(level.total_bytes), text::RoundedSize(level.max_bytes)});
      for (const TableInfo& table : level.tables) {
        tables.push_back({std::to_string(level.level), table.name,
                          text::RoundedSize(table.size_bytes), std::to_string(table.entries),
                          Escape(table.min_key), Escape(table.max_key)});
      }
    }
    return Print(TextTable(levels) + (tables.size() > 1 ? "\n" + TextTable(tables) : "") +
                 BlobFileTable(database().BlobFiles()));
  }

  Outcome Stats(const Words& /*words*/) { return Print(Describe(database().GetStatistics())); }

  Outcome Flush(const Words& /*words*/) {
    FIRN_TRY(database().Flush());
    return kOk;
  }

  Outcome Compact(const Words& /*words*/) {
    FIRN_TRY_ASSIGN(const CompactionResult result, database().CompactRange());
    return Print(std::to_string(result.tables_merged) + " tables became " +
                 std::to_string(result.tables_written) + "\n");
  }

  Outcome Help(const Words& words);

  Outcome Quit(const Words& /*words*/) {
    session_.has_ended = true;
    return kOk;
  }

 private:
  Database& database() { return *session_.store.database(); }

  // The other API has no keyspaces.
  void NoteMiss(const KeySpan& keys) const {
    if (session_.keyspace.empty()) {
      session_.on_miss(keys);
    }
  }

  int Print(const std::string& text) const {
    session_.context.Print(text);
    return kOk;
  }

  // A key or value, which is empty if omitted. SplitShellLine has decoded the escapes.
  Result<std::string> Argument(const Words& words, std::size_t index) const {
    const std::string word = index < words.size() ? words[index] : "";
    return session_.context.notation == Notation::kEscaped ? word : session_.context.Decode(word);
  }

  ShellSession& session_;
  const KeyActions actions_;
};

enum class ShellNeed : std::uint8_t { kNothing, kKeys, kWrites, kKeyspaces, kDirectory };

struct ShellCommand {
  std::string_view name() const { return usage.substr(0, usage.find(' ')); }

  std::string_view usage;
  std::string_view summary;
  std::size_t min_arguments;
  std::size_t max_arguments;
  ShellNeed need;
  Outcome (ShellCommands::*run)(const Words& words);
  bool (*has_valid_flags)(const Words& words) = nullptr;
};

bool HasValidPutFlags(const Words& words) {
  return words.size() == 2 || (words.size() == 4 && words[2] == "--ttl");
}

bool HasValidIncrementFlags(const Words& words) {
  return words.size() <= 2 || words[words.size() - 2] == "--ttl";
}

bool HasValidDelFlags(const Words& words) {
  return (words[0] == "--prefix") == (words.size() > 1) &&
         (words.size() < 3 || words[2] == "--yes");
}

constexpr ShellCommand kShellCommands[] = {
    {"get KEY", "read a key", 1, 1, ShellNeed::kKeys, &ShellCommands::Get},
    {kPutUsage, "write a key", 2, 4, ShellNeed::kWrites, &ShellCommands::Put, HasValidPutFlags},
    {kDelUsage, "delete a key or a prefix", 1, 3, ShellNeed::kWrites, &ShellCommands::Del,
     HasValidDelFlags},
    {"delete KEY", "delete a key", 1, 1, ShellNeed::kWrites, &ShellCommands::Delete},
    {"increment KEY [NUMBER] [--ttl TIME]", "add to a number, and print the sum", 1, 4,
     ShellNeed::kWrites, &ShellCommands::Increment, HasValidIncrementFlags},
    {"scan [PREFIX [COUNT]]", "list the entries of a prefix; a terminal gets 50", 0, 2,
     ShellNeed::kKeys, &ShellCommands::Scan},
    {"count [PREFIX]", "count keys", 0, 1, ShellNeed::kKeys, &ShellCommands::Count},
    {"json on|off", "print JSON for the commands on keys", 1, 1, ShellNeed::kNothing,
     &ShellCommands::SetJson},
    {"keyspaces", "list the keyspaces", 0, 0, ShellNeed::kKeyspaces, &ShellCommands::Keyspaces},
    {"use [KEYSPACE]", "switch to a keyspace, or back to the default", 0, 1, ShellNeed::kKeyspaces,
     &ShellCommands::Use},
    {"levels", "show the levels and their tables", 0, 0, ShellNeed::kDirectory,
     &ShellCommands::Levels},
    {"stats", "show statistics since the database was opened", 0, 0, ShellNeed::kDirectory,
     &ShellCommands::Stats},
    {"flush", "flush the memtable", 0, 0, ShellNeed::kDirectory, &ShellCommands::Flush},
    {"compact", "compact all tables", 0, 0, ShellNeed::kDirectory, &ShellCommands::Compact},
    {"help", "show this help", 0, 0, ShellNeed::kNothing, &ShellCommands::Help},
    {"exit", "leave the shell", 0, 0, ShellNeed::kNothing, &ShellCommands::Quit},
    {"quit", "leave the shell", 0, 0, ShellNeed::kNothing, &ShellCommands::Quit},
};

Outcome ShellCommands::Help(const Words& /*words*/) {
  std::vector<TextRow> rows{{"COMMAND", "DESCRIPTION"}};
  for (const ShellCommand& command : kShellCommands) {
    const StoreKind kind = session_.store.kind();
    if ((command.need != ShellNeed::kDirectory || kind == StoreKind::kDirectory) &&
        (command.need != ShellNeed::kKeyspaces || kind != StoreKind::kEtcd)) {
      rows.push_back({std::string(command.usage), std::string(command.summary)});
    }
  }
  return Print(
      TextTable(rows) +
      "\nQuote keys and values that contain spaces. \\xNN is any byte, \\\\ a backslash and "
      "\\\" a quote.\nJSON needs no escapes: put user:1 {\"name\": \"Alice B.\"}\n");
}

// Leaves only the arguments in `words`, which must not be empty.
Result<const ShellCommand*> TakeShellCommand(Words& words) {
  const auto* command = std::ranges::find(kShellCommands, words[0], &ShellCommand::name);
  if (command == std::end(kShellCommands)) {
    return SyntaxError("unknown command '" + Escape(words[0]) + "'; try 'help'");
  }
  words.erase(words.begin());
  const bool takes_prefix = command->usage.contains("[PREFIX");
  if (takes_prefix && words.size() > 1 && words[0] == "--prefix") {  // As outside the shell.
    words.erase(words.begin());
  }
  if (words.size() < command->min_arguments || words.size() > command->max_arguments ||
      (command->has_valid_flags != nullptr && !command->has_valid_flags(words))) {
    return SyntaxError("usage: " + std::string(command->usage));
  }
  return command;
}

// Such a write is acknowledged only by later output, or by the exit code. So a script's run of them
// shares one sync.
bool IsSilentWrite(const ShellSession& session, const ShellCommand& command, const Words& words) {
  return session.is_script && !session.context.is_json &&
         (command.run == &ShellCommands::Put || command.run == &ShellCommands::Delete ||
          (command.run == &ShellCommands::Del && words.size() == 1));
}

Outcome RunShellLine(ShellSession& session, std::string_view line, bool may_be_truncated) {
  line.remove_suffix(line.ends_with('\r') ? 1 : 0);
  FIRN_TRY_ASSIGN(Words words,
                  SplitShellLine(line, session.context.notation == Notation::kEscaped));
  if (words.empty()) {
    return kOk;
  }
  FIRN_TRY_ASSIGN(const ShellCommand* command, TakeShellCommand(words));
  const bool is_cluster = session.store.kind() != StoreKind::kDirectory;
  if (is_cluster && command->need == ShellNeed::kDirectory) {
    return SyntaxError("'" + std::string(command->name()) + "' works only on a directory");
  }
  if (is_cluster && session.is_read_only && command->need == ShellNeed::kWrites) {
    return Error{ErrorCode::kReadOnly, "the shell was started with --read-only"};
  }
  if (may_be_truncated && command->need == ShellNeed::kWrites) {
    return SyntaxError("the last line has no line end, and may be truncated: add a newline");
  }
  if (command->need != ShellNeed::kNothing) {
    FIRN_TRY(session.store.DeferSyncs(IsSilentWrite(session, *command, words)));
    FIRN_TRY(session.store.CatchUp());
  }
  return (ShellCommands(session).*command->run)(words);
}

}  // namespace

std::string ShellSession::Prompt() const {
  if (store.kind() == StoreKind::kEtcd) {
    return "firn etcd> ";
  }
  return keyspace.empty() ? "firn> " : "firn " + keyspace + "> ";
}

bool ShellSession::Execute(std::string_view line, bool may_be_truncated) {
  const Outcome outcome = RunShellLine(*this, line, may_be_truncated);
  std::fflush(stdout);
  if (const auto* error = std::get_if<Error>(&outcome)) {
    std::fprintf(stderr, "%s\n", EscapeMessage(error->Describe()).c_str());
  } else if (const auto* failure = std::get_if<client::Failure>(&outcome)) {
    const bool is_local = store.kind() == StoreKind::kDirectory;
    std::fprintf(stderr, "%s\n",
                 EscapeMessage(is_local ? failure->context : failure->Describe()).c_str());
  }
  const int* exit_code = std::get_if<int>(&outcome);
  return exit_code != nullptr && *exit_code == kOk;
}

std::vector<std::string_view> ShellCommandNames() {
  std::vector<std::string_view> names;
  for (const ShellCommand& command : kShellCommands) {
    names.push_back(command.name());
  }
  return names;
}

}  // namespace firn::cli
