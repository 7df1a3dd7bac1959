// SPDX-License-Identifier: Apache-2.0
//
// `firn shell` runs the shell (cli/store/shell.h) on any store, and `firn open` on a directory. On
// a terminal it has history and completion.
#include <editline/readline.h>
#include <unistd.h>

#include <clocale>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/text/url_secrets.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/input.h"
#include "cli/common/path_kind.h"
#include "cli/store/directory_opener.h"
#include "cli/store/shell.h"
#include "cli/store/store_command.h"
#include "cli/store/stores.h"
#include "db/directory/location.h"
#include "firn/database.h"
#include "firn/result.h"

namespace firn::cli {
namespace {

// readline calls this generator with `index` 0, 1, … until it returns null, and frees the results.
char* NextCompletion(const char* prefix, int index) {
  for (const std::string_view name : ShellCommandNames()) {
    if (name.starts_with(prefix) && index-- == 0) {
      return strndup(name.data(), name.size());
    }
  }
  return nullptr;
}

// Completes only the first word; the rest are keys.
char** CompleteCommand(const char* begin, int start, int /*end*/) {
  rl_attempted_completion_over = 1;
  return start == 0 ? rl_completion_matches(begin, NextCompletion) : nullptr;
}

// libedit drops characters that are invalid in the locale, but keys are always UTF-8. Returns false
// if the system has no such locale.
bool ChooseMultibyteLocale() {
  if (std::setlocale(LC_CTYPE, "") == nullptr || MB_CUR_MAX == 1) {
    std::setlocale(LC_CTYPE, "C.UTF-8");
  }
  return MB_CUR_MAX > 1;
}

volatile std::sig_atomic_t line_is_cancelled = 0;

// While it lives, Ctrl-C cancels the line instead of ending the process. While a command runs,
// Ctrl-C still ends the process, because nothing else can stop a long scan.
class LineCancellation {
 public:
  // Without `interrupts_read`, the terminal discards the line, and the read waits for the next.
  explicit LineCancellation(bool interrupts_read) {
    line_is_cancelled = 0;
    struct sigaction action{};
    action.sa_handler = [](int /*signal*/) { line_is_cancelled = 1; };
    action.sa_flags = interrupts_read ? 0 : SA_RESTART;
    sigemptyset(&action.sa_mask);
    ::sigaction(SIGINT, &action, &before_);
  }
  LineCancellation(const LineCancellation&) = delete;
  LineCancellation& operator=(const LineCancellation&) = delete;
  ~LineCancellation() { ::sigaction(SIGINT, &before_, nullptr); }

 private:
  struct sigaction before_{};
};

class LineEditor {
 public:
  explicit LineEditor(InputLines lines)
      : lines_(std::move(lines)),
        is_typed_(isatty(STDIN_FILENO) != 0),
        is_terminal_(is_typed_ && isatty(STDOUT_FILENO) != 0),
        edits_(is_terminal_ && ChooseMultibyteLocale()) {
    if (edits_) {
      rl_attempted_completion_function = CompleteCommand;
      using_history();
      if (const char* home = std::getenv("HOME")) {
        history_ = std::string(home) + "/.firn_history";
        read_history(history_.c_str());
      }
    }
  }

  // Returns nullopt at the end of input. A cancelled line is never returned.
  Result<std::optional<std::string>> Next(const std::string& prompt) {
    std::optional<LineCancellation> cancellation;
    if (is_typed_) {
      cancellation.emplace(edits_);
    }
    if (!edits_) {
      if (is_terminal_) {
        std::fputs(prompt.c_str(), stdout);
        std::fflush(stdout);
      }
      return lines_.Next();
    }
    const std::unique_ptr<char, decltype(&std::free)> line(readline(prompt.c_str()), &std::free);
    if (line_is_cancelled != 0) {
      std::puts("^C");
      return std::optional<std::string>("");
    }
    if (line == nullptr) {
      std::puts("");
      return std::optional<std::string>();
    }
    if (*line != '\0' && text::HideUrlSecrets(line.get()) == line.get()) {
      add_history(line.get());
      if (!history_.empty()) {
        write_history(history_.c_str());  // Save now, because Ctrl-C may end the command.
      }
    }
    return std::optional<std::string>(line.get());
  }

  bool is_typed() const { return is_typed_; }
  bool may_be_truncated() const { return lines_.may_be_truncated(); }

 private:
  InputLines lines_;
  const bool is_typed_;
  const bool is_terminal_;
  const bool edits_;
  std::string history_;  // History file; empty if there is none.
};

// Returns kFailed if any command failed. Stops once output is lost, which the caller reports.
Result<int> RunShell(ShellSession session) {
  FIRN_TRY_ASSIGN(InputLines lines, InputLines::Open("-", stdin));
  LineEditor editor(std::move(lines));
  session.is_script = !editor.is_typed();
  int exit_code = kOk;
  for (bool is_first = true; !session.has_ended && std::ferror(stdout) == 0; is_first = false) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> line, editor.Next(session.Prompt()));
    if (!line && is_first && !editor.is_typed()) {  // This is what a failed producer leaves.
      session.context.Warn("warning: standard input was empty, so no command was run");
    }
    if (!line) {
      break;
    }
    exit_code = session.Execute(*line, editor.may_be_truncated()) ? exit_code : kFailed;
  }
  return exit_code;
}

Result<std::unique_ptr<Store>> OpenForShell(const DirectoryOpener& opener,
                                            const std::string& directory, bool create,
                                            bool read_only) {
  if (!read_only) {
    FIRN_TRY(RejectNodeDirectory(directory));
  }
  FIRN_TRY(create ? RequireTarget(directory, {PathKind::kDatabase})
                  : RequireSource(directory, PathKind::kDatabase));
  FIRN_TRY(CheckDatabaseLocation(directory, create));
  auto owner_keeper = read_only ? nullptr : std::make_unique<OwnerKeeper>(directory);
  Result<Database> database =
      opener.Open(directory, {.create_if_missing = create, .read_only = read_only});
  if (database) {
    return NewDirectoryStore(*std::move(database), std::move(owner_keeper));
  }
  if (!read_only || database.error().code != ErrorCode::kBusy) {
    return database.error();
  }
  FIRN_TRY_ASSIGN(auto followed, opener.Follow(directory, {}));
  return NewDirectoryStore(Reader(std::move(followed)));
}

// `firn open` has no flags for a connection, because the URL holds all settings.
Result<int> RunShellOnCluster(const Command& command, const std::string& url, bool creates,
                              bool is_read_only, bool is_json) {
  for (const std::string flag : {"--archive", KeyFlag::kName, "--keep-changes"}) {
    if (command.Has(flag)) {
      return Error{ErrorCode::kInvalidArgument, flag + " requires a directory"};
    }
  }
  ConnectionFlags connection;
  connection.UseUrl(url);
  ClientContext context{.command = command.name(), .streams = {}};
  FIRN_TRY(connection.Connect({}, context));
  const std::unique_ptr<Store> store = NewFirnStore(*context.client, context.options);
  if (const std::string& name = context.url_keyspace; !name.empty()) {
    const Reply<Done> selected =
        creates && !is_read_only ? store->CreateKeyspace(name, {}) : store->SelectKeyspace(name);
    if (!selected) {
      return context.Report(selected.error());
    }
  }
  return RunShell({.context = {.command = command.name(), .streams = {}, .is_json = is_json},
                   .store = *store,
                   .keyspace = context.url_keyspace,
                   .is_read_only = is_read_only});
}

}  // namespace

void AddOpenCommand(const Command& firn) {
  const Command command = firn.Add("open", "Open a shell on an embedded database", R"(Examples:
  firn open /var/lib/app                 then: scan user: / put user:1 "Alice B." / levels / help
  echo 'scan user: 1000' | firn open /var/lib/app --read-only

Reads one command per line, with history and completion on a terminal. With --read-only, another
process may be writing to the database.)");
  const auto& directory = DirectoryArgument(command, "Database directory, or a cluster's URL");
  const bool& create = command.Flag("--create", "Create the database if it is missing");
  const bool& read_only = command.Flag("--read-only", "Open the database read-only");
  const bool& is_json = command.Flag("--json", "Print JSON");
  const DirectoryOpener& opener = DirectoryOpener::AddToWriter(command);
  command.Run([&, command]() -> Result<int> {
    if (IsClusterUrl(directory)) {
      return RunShellOnCluster(command, directory, create, read_only, is_json);
    }
    FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store,
                    OpenForShell(opener, directory, create, read_only));
    Result<int> exit_code = RunShell(
        {.context = {.command = "open", .streams = {}, .is_json = is_json}, .store = *store});
    FIRN_TRY(store->database()->Close());
    return exit_code;
  });
}

constexpr const char* kShellHelp =
    R"(  firn shell                             then: scan user: / del --prefix tmp: / help
  echo 'count /registry/' | firn shell --etcd --read-only

Reads one command per line, like 'firn open'. Exits with 1 if any command failed.

In the shell, scan and count take a prefix. A JSON object or array is stored as you type it. Other
words are escaped text, and need single or double quotes around them if they contain a space. Both
kinds of quotes mean the same, and a quote within a word is text.

On a terminal, the history is kept in ~/.firn_history. Ctrl-C discards the line that you are typing,
and ends the shell only while a command runs.
)";

void AddShellCommand(const ClientRoot& root) {
  const StoreCommand command(root, "shell", "Open a shell on a cluster or an embedded database",
                             kShellHelp, StoreAccess::kCreate);
  command.RemoveArgument("--data");
  command
      .Bind("DIR,--data", command.store_flags().directory,
            "Database directory, or a cluster's URL (DIR or --data)")
      .Placeholder("TEXT");
  command.Bind("--read-only", command.store_flags().is_read_only, "Refuse writes");
  command.Run([command](const ClientContext& context) {
    return command.WithStore(context, [&](Store& store) -> Outcome {
      const auto on_miss = [&](const KeySpan& keys) { command.PointToOtherApi(context, keys); };
      FIRN_TRY_ASSIGN(const int exit_code,
                      RunShell({.context = {.command = context.command,
                                            .streams = context.streams,
                                            .notation = context.notation,
                                            .is_json = context.is_json},
                                .store = store,
                                .keyspace = command.store_flags().keyspace,
                                .is_read_only = command.store_flags().is_read_only,
                                .on_miss = on_miss}));
      return exit_code;
    });
  });
}

}  // namespace firn::cli
