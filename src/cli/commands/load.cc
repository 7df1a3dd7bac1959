// SPDX-License-Identifier: Apache-2.0
//
// `firn load` reads a whole file into a StagedLoad, and only then writes it to its target.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "base/text/ascii.h"
#include "base/text/byte_size.h"
#include "cli/commands/cluster_load.h"
#include "cli/commands/commands.h"
#include "cli/common/file_owner.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/private_files.h"
#include "cli/common/progress_line.h"
#include "cli/store/store_command.h"
#include "cli/transfer/directory_load.h"
#include "cli/transfer/file_reader.h"
#include "env/posix_descriptor.h"
#include "replica/types/command.h"
#include "server/config/setting_values.h"

namespace firn::cli {
namespace {

constexpr const char* kLoadHelp = R"(Examples:
  firn load users.csv --key id --key-prefix user: --data db
  firn load orders.jsonl.gz --key customer.id,order
  firn dump --data db | firn load - --data copy

Reads JSON Lines, CSV or TSV, also from gzip or zstd. With --key, the value is the whole row as a
JSON object, or the field that --value names. Without it, FILE must be written by 'firn dump'.
Existing keys are replaced. --data creates the database and the keyspace if they are missing.

The whole file is checked and sorted first, so a bad file writes nothing. Any other failure says
which keys were written.

Exit codes: 0 success, 2 usage error or bad file, 3 unavailable, 4 refused, 5 outcome unknown,
6 other failure.)";

constexpr std::size_t kLoadMemoryMin = std::size_t{8} << 20;

// Until the load writes, a signal ends it at once. From then on it stops at the next safe point, so
// that it can say what it has written. A second signal of the same kind is never delayed.
std::atomic<bool> load_is_writing{false};
std::atomic<int> load_signal{0};

void InterruptLoad(int signal) {
  constexpr std::string_view kMessage = "\nfirn load: interrupted; nothing was written\n";
  load_signal = signal;
  if (!load_is_writing) {
    [[maybe_unused]] const ssize_t ignored =
        ::write(STDERR_FILENO, kMessage.data(), kMessage.size());
    ::raise(signal);
  }
}

// Signals that were ignored at startup stay ignored.
void HandleLoadSignals() {
  struct sigaction action{};
  action.sa_handler = InterruptLoad;
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  sigemptyset(&action.sa_mask);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction present{};
    if (::sigaction(signal, nullptr, &present) == 0 && present.sa_handler != SIG_IGN) {
      ::sigaction(signal, &action, nullptr);
    }
  }
}

struct LoadFlags {
  void Declare(const Command& command) {
    command.Bind("FILE", path, "Input file, or - for standard input").Required();
    command.Bind("--key", key_fields, "Comma-separated fields that make the key");
    command.Bind("--key-prefix", key_prefix, "Put this before every key");
    command.Bind("--key-separator", input.key_separator, "Put this between the fields of a key")
        .ShowDefault();
    command.Bind("--value", input.value_field, "Field that is the value [the row, as JSON]");
    command.Bind("--duplicates", duplicates, "If rows share a key: fail, or keep the first or last")
        .Check(OneOf({"fail", "first", "last"}))
        .ShowDefault();
    command.Bind("--no-expiry", drops_expiry, "Ignore the expiry times and leases of a dump");
    command.Bind("--format", format, "Format of FILE [by its name or content]")
        .Check(OneOf({"jsonl", "csv", "tsv"}));
    command.Bind("--encoding", input.encoding, "Encoding, such as windows-1252 [UTF-8 or UTF-16]");
    command.Bind("--skip", skipped_lines, "Ignore this many lines at the start");
    command.Bind("--separator", separator, "CSV: one character, or 'tab' [by the header]");
    command.Bind("--columns", columns, "CSV: comma-separated names, if there is no header");
    command.Bind("--no-quotes", ignores_quotes, "CSV: quotes are ordinary characters");
    command.Bind("--trim", input.trims, "CSV: remove the spaces around cells");
    command.Bind("--memory", memory, "Memory for sorting and writing, at least 8MiB").ShowDefault();
    command
        .Bind("--temp-dir", temp_directory,
              "Where to sort what exceeds it [in --data, else $TMPDIR or /var/tmp]")
        .Check(ExistingDirectory().Unlisted());
    command.Bind("--resume-from", resume_from, "Continue a failed load into a cluster (hex key)")
        .Excludes({"--data"});
    command.Bind("--progress", shows_progress, "Show progress even without a terminal");
  }

  Result<transfer::InputOptions> ReadInputOptions(const Command& command,
                                                  const ClientContext& context) const {
    transfer::InputOptions options = input;
    options.format = format.empty() ? transfer::FormatOfPath(path) : transfer::FormatNamed(format);
    options.skipped_lines = skipped_lines;
    options.has_quotes = !ignores_quotes;
    options.key_fields = ListItems(key_fields);
    if (command.Has("--key") && options.key_fields.empty()) {
      return transfer::BadInput("--key must name a field");
    }
    if (options.is_dump() && (command.Has("--value") || command.Has("--key-separator"))) {
      return transfer::BadInput("--value and --key-separator require --key");
    }
    FIRN_TRY_ASSIGN(options.key_prefix, context.Decode(key_prefix));
    FIRN_TRY_ASSIGN(options.key_separator, context.Decode(input.key_separator));
    for (std::size_t at = 0; !columns.empty() && at <= columns.size();) {  // Keeps empty names.
      const std::size_t end = std::min(columns.find(',', at), columns.size());
      options.columns.emplace_back(text::Trim(columns.substr(at, end - at), " \t\r\n\v\f"));
      at = end + 1;
    }
    if (separator == "tab" || separator == "\\t") {
      options.separator = '\t';
    } else if (separator.size() == 1 && separator.find_first_of("\"\r\n") != 0) {
      options.separator = separator.front();
    } else if (command.Has("--separator")) {
      return transfer::BadInput("--separator must be 'tab' or one ASCII character, not a quote");
    }
    return options;
  }

  std::string path;
  transfer::InputOptions input;
  std::string key_fields;
  std::string key_prefix;
  std::string duplicates = "fail";
  std::string format;
  std::uint32_t skipped_lines = 0;
  std::string separator;
  std::string columns;
  std::string memory = "256MiB";
  std::string temp_directory;
  std::string resume_from;
  bool drops_expiry = false;
  bool ignores_quotes = false;
  bool shows_progress = false;
};

class LoadJob {
 public:
  LoadJob(const StoreCommand& command, const LoadFlags& flags, const ClientContext& context)
      : command_(command),
        flags_(flags),
        context_(context),
        progress_(context.streams.err, flags.shows_progress) {}

  int Run() {
    HandleLoadSignals();
    Outcome outcome = Load();
    progress_.Clear();
    const bool is_interrupted = load_signal != 0 && std::holds_alternative<Error>(outcome);
    // Keeps the cause on the last line, which is all that some scripts show.
    if (Error* error = std::get_if<Error>(&outcome);
        error != nullptr && !is_interrupted && written_ == transfer::kNothingWritten) {
      error->context += "; " + std::exchange(written_, "");
    }
    const int exit_code = is_interrupted ? kOtherFailure : context_.Report(outcome);
    if (is_interrupted) {
      context_.Warn("interrupted");
    }
    for (const std::string& line : ListItems(exit_code == kOk ? "" : written_, '\n')) {
      context_.Warn(line);
    }
    if (is_interrupted) {
      ::raise(load_signal);
    }
    return exit_code;
  }

 private:
  Outcome Load() {
    FIRN_TRY(command_.CheckFlags());
    FIRN_TRY_ASSIGN(input_, flags_.ReadInputOptions(command_, context_));
    FIRN_TRY_ASSIGN(const std::size_t memory_bytes, server::ParseBytes(flags_.memory));
    if (memory_bytes < kLoadMemoryMin) {
      return transfer::BadInput("--memory must be at least 8MiB");
    }
    using transfer::Duplicates;
    const transfer::StagingOptions staging{
        .duplicates = flags_.duplicates == "first"  ? Duplicates::kKeepFirst
                      : flags_.duplicates == "last" ? Duplicates::kKeepLast
                                                    : Duplicates::kFail,
        .drops_expiry = flags_.drops_expiry,
        .memory_bytes = transfer::SortMemory(memory_bytes),
        .temp_directory = flags_.temp_directory};
    return command_.kind() == StoreKind::kDirectory
               ? LoadDirectory(staging, transfer::DatabaseOptionsWithin(memory_bytes))
               : LoadCluster(staging);
  }

  Result<void> Stage(transfer::StagedLoad& staged) {
    const bool is_standard = flags_.path == "-";
    const std::string name = is_standard ? "standard input" : flags_.path;
    posix::Descriptor opened;
    if (!is_standard) {
      FIRN_TRY_ASSIGN(opened, posix::OpenDescriptor("open", name, O_RDONLY));
    }
    const int file = is_standard ? ::fileno(context_.streams.in) : opened.get();
    struct stat status{};
    const bool has_size = ::fstat(file, &status) == 0 && S_ISREG(status.st_mode);
    const auto size = static_cast<std::uint64_t>(has_size ? status.st_size : 0);
    std::uint64_t done = 0;
    const auto read = [&](std::span<char> out) -> Result<std::size_t> {
      const ssize_t count =
          posix::RetryOnEintr([&] { return ::read(file, out.data(), out.size()); });
      if (count < 0) {
        return posix::SystemError("read", name, errno);
      }
      done += static_cast<std::uint64_t>(count);
      if (done >= kQuietBytes) {
        progress_.ShowStep("reading", done, size, text::RoundedSize(done));
      }
      return static_cast<std::size_t>(count);
    };
    input_.note = [this](const std::string& note) {
      progress_.Clear();
      context_.Warn(note);
    };
    FIRN_TRY(transfer::ReadRecords(name, read, input_, staged));
    return staged.Finish(name);
  }

  std::function<Result<void>(std::uint64_t)> BeginWriting(const transfer::StagedLoad& staged) {
    load_is_writing = true;
    return [this, all = staged.keys()](std::uint64_t keys) -> Result<void> {
      progress_.ShowStep("writing", keys, all, transfer::Counted(keys, "key"));
      return load_signal == 0 ? Result<void>() : Error{ErrorCode::kClosed};
    };
  }

  // An existing database is opened first, so that a lock fails early. A new one, or a new keyspace,
  // is created only once the file is known to be good.
  Outcome LoadDirectory(transfer::StagingOptions staging, const Options& options) {
    StoreFlags& target = command_.store_flags();
    if (!target.keyspace.empty()) {
      staging.keyspace = std::exchange(target.keyspace, "");
      command_.argument("--keyspace").Forget();
    }
    target.creates = true;
    const std::string directory = ResolvePath(target.directory).string();
    const bool is_new = RequireTarget(directory).has_value();
    const bool exists = ::access(directory.c_str(), F_OK) == 0;
    const std::optional<FileOwner> owner = IntendedOwner(directory);
    KeepNewFilesAsPrivateAs(directory);
    std::unique_ptr<Store> store;
    if (!is_new) {
      FIRN_TRY_ASSIGN(store, command_.Open(context_, options));
    }
    if (staging.temp_directory.empty()) {
      staging.temp_directory = exists ? directory : posix::ParentOf(directory);
    }
    transfer::StagedLoad staged(staging);
    FIRN_TRY(Stage(staged));
    const auto progress = BeginWriting(staged);
    if (is_new) {
      FIRN_TRY_ASSIGN(store, command_.Open(context_, options));
    }
    Outcome outcome = WriteDirectory(staged, *store, progress);
    store.reset();
    if (!exists && written_ == transfer::kNothingWritten && Database::Destroy(directory)) {
      return outcome;
    }
    FIRN_TRY(TransferOwnership(directory, owner));
    return std::holds_alternative<int>(outcome) ? PrintLoaded(staged, staged.keys(), 0) : outcome;
  }

  Outcome WriteDirectory(transfer::StagedLoad& staged, Store& store,
                         const transfer::DirectoryLoad::Progress& progress) {
    transfer::DirectoryLoad load(staged, *store.database());
    if (const Result<void> loaded = load.Run(progress); !loaded) {
      written_ = load.DescribeWritten();
      return loaded.error();
    }
    written_ = "all keys were written";
    FIRN_TRY(store.Close());
    return kOk;
  }

  Outcome LoadCluster(transfer::StagingOptions staging) {
    const bool is_etcd = command_.kind() == StoreKind::kEtcd;
    staging.target = is_etcd ? transfer::LoadTarget::kEtcd : transfer::LoadTarget::kFirn;
    staging.reserved_prefix = is_etcd ? "" : kReservedPrefix;
    if (staging.temp_directory.empty()) {
      staging.temp_directory = "/var/tmp";  // Unlike /tmp, it is rarely in memory.
      DefaultFromEnvironment("TMPDIR", staging.temp_directory);
    }
    FIRN_TRY_ASSIGN(const std::string first_key, Read(Notation::kHex, flags_.resume_from));
    FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, command_.Open(context_));
    // Finds a wrong address before the input is consumed. The user need not be allowed to read.
    if (const auto probe = store->Get("firn load", Staleness(0));
        !probe && probe.error().kind == client::FailureKind::kUnavailable) {
      return probe.error();
    }
    transfer::StagedLoad staged(staging);
    FIRN_TRY(Stage(staged));
    ClusterLoad load(staged, *store);
    Outcome outcome = load.Run(first_key, BeginWriting(staged));
    if (std::holds_alternative<int>(outcome)) {
      return PrintLoaded(staged, load.written_keys(), load.expired_keys());
    }
    written_ = load.DescribeWritten();
    return outcome;
  }

  int PrintLoaded(const transfer::StagedLoad& staged, std::uint64_t keys, std::uint64_t expired) {
    using transfer::Counted;
    progress_.Clear();
    std::string text = "loaded " + Counted(keys, "key");
    if (staged.duplicates() > 0) {
      text += ", ignored " + Counted(staged.duplicates(), "duplicate row");
    }
    if (expired > 0) {
      text += ", ignored " + Counted(expired, "key") + " whose lease ended";
    }
    return context_.PrintResult(
        {{"keys", keys}, {"duplicates", staged.duplicates()}, {"expired", expired}}, text + "\n");
  }

  static constexpr std::uint64_t kQuietBytes = 1 << 20;

  const StoreCommand& command_;
  const LoadFlags& flags_;
  const ClientContext& context_;
  ProgressLine progress_;
  transfer::InputOptions input_;
  std::string written_ = transfer::kNothingWritten;  // What to say after a failure.
};

}  // namespace

void AddLoadCommand(const ClientRoot& root) {
  const StoreCommand command(root, "load", "Load keys from JSON Lines, CSV or TSV", "",
                             StoreAccess::kWrite);
  command.SetFooter(kLoadHelp);
  for (const char* notation : {"--base64", "--hex"}) {  // They would not apply to the file.
    command.RemoveArgument(notation);
  }
  auto& flags = command.New<LoadFlags>();
  flags.Declare(command);
  command.Run([command, &flags](const ClientContext& context) -> Outcome {
    return LoadJob(command, flags, context).Run();
  });
}

}  // namespace firn::cli
