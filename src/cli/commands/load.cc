// SPDX-License-Identifier: Apache-2.0
//
// `firn load` reads all its files into a StagedLoad, and only then writes to its target.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/list_items.h"
#include "cli/commands/cluster_load.h"
#include "cli/commands/commands.h"
#include "cli/commands/load_flags.h"
#include "cli/commands/load_input.h"
#include "cli/commands/load_numbers.h"
#include "cli/common/file_owner.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/progress_line.h"
#include "cli/store/directory_opener.h"
#include "cli/store/keyspace_catalog.h"
#include "cli/store/store_command.h"
#include "cli/transfer/directory_load.h"
#include "env/posix_descriptor.h"
#include "replica/types/command.h"
#include "replica/types/database_commands.h"
#include "server/config/setting_values.h"

namespace firn::cli {
namespace {

constexpr const char* kLoadHelp = R"(Examples:
  firn load users.csv --key id --key-prefix user: --data db
  firn load orders.jsonl.gz --key customer.id,order --dry-run
  firn load settings.json --members
  firn load places.geojson --array features --key properties.id
  firn load events-*.csv --number-rows --header-rows 1 --append --bad-rows bad.jsonl
  firn dump --data db | firn load - --data copy

Reads JSON, JSON Lines, CSV or TSV, also from gzip or zstd. With --key or --number-rows, the value
is the whole row as a JSON object, or the field that --value names. --members reads {"key": value}.
Otherwise FILE must be written by 'firn dump'. Existing keys are replaced. A missing database or
keyspace is created.

All files are checked and sorted first, so a bad file writes nothing. Where a cell may be meant
otherwise, the load stops and names the flags that decide. A table needs --header-rows or --columns,
unless --key or --value names a column of its header. A failure says which keys were written.

--dry-run does not check a cluster's size limits or etcd's quota. The load itself checks them before
it writes, and needs read access to check the limits of firn.v1. A cluster gets all keyspaces first,
and then the keys in order, in a series of atomic batches.

--bad-rows still stops at a truncated file, a row whose end or meaning is uncertain, a duplicate key
or a cluster's limit, and if every row is bad.

Row numbers have twelve digits, and come after the fields of --key. With --key or --etcd, --append
reads all keys of the prefix. On a cluster, an append is slower than a plain load and its batches
are not atomic. It never replaces a row, and stops if another writer takes one of its keys.

--memory excludes the program, a few copies of the longest row, and 64 bytes for each lease.
--transpose doubles the size of the temporary files. Those files vanish even after a kill. A
database with a local limit keeps them out of --data.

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

class LoadJob {
 public:
  LoadJob(const StoreCommand& command, const LoadFlags& flags, const ClientContext& context)
      : command_(command),
        flags_(flags),
        context_(context),
        progress_(context.streams.err, flags.shows_progress),
        input_(flags, context, progress_) {}

  int Run() {
    HandleLoadSignals();
    Outcome outcome = Load();
    input_.DiscardBadRows();
    progress_.Clear();
    const bool is_interrupted = load_signal != 0 && std::holds_alternative<Error>(outcome);
    // Keeps the cause on the last line, which is all that some scripts show.
    if (Error* error = std::get_if<Error>(&outcome);
        error != nullptr && !is_interrupted && written_ == transfer::kNothingWritten) {
      error->context += "; " + std::exchange(written_, "");
    }
    if (flags_.appends && !has_conflict_ && !written_.empty() &&
        written_ != transfer::kNothingWritten) {
      written_ +=
          "\nto repeat the load with the same numbers, before any other load adds rows, replace "
          "--append with --first-number " +
          std::to_string(options_.first_number);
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
    for (const std::string& path : flags_.paths) {
      FIRN_TRY(RejectCluster(path));
    }
    FIRN_TRY_ASSIGN(options_, flags_.ReadInputOptions(command_, context_));
    FIRN_TRY_ASSIGN(const std::size_t memory_bytes, server::ParseBytes(flags_.memory));
    if (memory_bytes < kLoadMemoryMin) {
      return transfer::BadInput("--memory must be at least 8MiB");
    }
    options_.memory_bytes = memory_bytes;
    using transfer::Duplicates;
    using transfer::OtherLifetime;
    transfer::StagingOptions staging{
        .duplicates = flags_.duplicates == "first"  ? Duplicates::kKeepFirst
                      : flags_.duplicates == "last" ? Duplicates::kKeepLast
                                                    : Duplicates::kFail,
        .other_lifetime = flags_.lifetime == "keep"      ? OtherLifetime::kKeep
                          : flags_.lifetime == "replace" ? OtherLifetime::kReplace
                                                         : OtherLifetime::kFail,
        .drops_expiry = flags_.drops_expiry,
        .is_dump = options_.is_dump(),
        .now_ms = MonotonicClock().UnixNow().count(),
        .memory_bytes = transfer::SortMemory(memory_bytes),
        .temp_directory = flags_.temp_directory};
    // The sort needs at least the size of the data, which a local limit keeps out of --data.
    if (staging.temp_directory.empty() && (flags_.is_dry_run || !command_.has_directory() ||
                                           ReadLocalLimit(command_.store_flags().directory) > 0)) {
      staging.temp_directory = "/var/tmp";  // Unlike /tmp, it is rarely in memory.
      DefaultFromEnvironment("TMPDIR", staging.temp_directory);
    }
    // A new keyspace is created only once the file is known to be good.
    staging.keyspace = std::exchange(command_.store_flags().keyspace, "");
    return command_.kind() == StoreKind::kDirectory
               ? LoadDirectory(staging, transfer::DatabaseOptionsWithin(memory_bytes))
               : LoadCluster(staging);
  }

  // Selects the keyspace of the load. Returns false if it does not exist yet.
  static Reply<bool> SelectTarget(Store* store, const transfer::StagedLoad& staged) {
    const std::string& keyspace = staged.keyspaces().front().name;
    if (store == nullptr || keyspace.empty()) {
      return store != nullptr;
    }
    return store->SelectKeyspaceIfExists(keyspace);
  }

  // `store` is null if the database does not exist yet.
  Reply<Done> ChooseFirstNumber(Store* store, const transfer::StagedLoad& staged) {
    FIRN_TRY_ASSIGN(const bool continues, flags_.appends ? SelectTarget(store, staged) : false);
    if (continues) {
      FIRN_TRY_ASSIGN(const std::uint64_t highest, HighestRowNumber(*store, options_));
      options_.first_number = highest + 1;
    }
    return Done{};
  }

  Result<void> Stage(transfer::StagedLoad& staged, const std::string& temp_directory) {
    options_.temp_directory = temp_directory;
    FIRN_TRY(input_.Stage(options_, staged));
    if (staged.expired_rows() == 0) {
      return {};
    }
    return input_.WarnOrStop(
        "the input has " + transfer::Counted(staged.expired_rows(), "expired row") + ", such as " +
        transfer::Quoted(staged.first_expired_key()) +
        ", which a load leaves out: add --no-expiry to load all keys without their expiry");
  }

  static Outcome CheckLifetimes(Store* store, transfer::StagedLoad& staged) {
    if (store == nullptr || !staged.needs_stored_lifetimes()) {
      return kOk;
    }
    const Reply<std::vector<WantedKeyspace>> stored = store->DescribeKeyspaces();
    if (!stored) {
      return LacksDatabaseService(stored) ? Outcome(kOk) : Outcome(stored.error());
    }
    for (const auto& [name, options] : *stored) {
      FIRN_TRY(staged.MeetStoredLifetime(
          name, options.expire_after.value_or(std::chrono::milliseconds(0))));
    }
    return kOk;
  }

  // A row's number does not identify it, so the row that it replaces is probably another one.
  Result<void> CheckReplacedRows(Store* store, transfer::StagedLoad& staged) {
    if (!options_.numbers_rows || command_.Has("--first-number") || !flags_.resume_from.empty()) {
      return {};
    }
    const auto replaced = [&]() -> Reply<std::optional<std::string>> {
      FIRN_TRY_ASSIGN(const bool exists, SelectTarget(store, staged));
      return exists ? FirstReplacedKey(*store, options_, staged) : std::optional<std::string>();
    }();
    if (!replaced) {  // The user may only be allowed to write.
      const bool is_unavailable = replaced.error().kind == client::FailureKind::kUnavailable;
      return Error{is_unavailable ? ErrorCode::kUnavailable : ErrorCode::kInvalidArgument,
                   "cannot check whether the load would replace stored rows (" +
                       replaced.error().context + ")" +
                       (is_unavailable ? "" : ": choose the numbers with --first-number")};
    }
    if (!replaced->has_value()) {
      return {};
    }
    if (flags_.appends) {
      return KeyTakenError(**replaced, false);
    }
    return transfer::BadInput(
        "the numbers start at 1, so the load would replace stored rows such as " +
        transfer::Quoted(**replaced) +
        ": add --append to continue after them, or --first-number 1 to replace them");
  }

  std::function<Result<void>(std::uint64_t)> BeginWriting(const transfer::StagedLoad& staged) {
    load_is_writing = true;
    HandleLoadSignals();  // The file of bad rows has replaced the handlers with its own.
    return [this, all = staged.keys()](std::uint64_t keys) -> Result<void> {
      progress_.ShowStep("writing", keys, all, transfer::Counted(keys, "key"));
      return load_signal == 0 ? Result<void>() : Error{ErrorCode::kClosed};
    };
  }

  // An existing database is opened first, so that a lock fails early. A new one is created
  // only once the file is known to be good.
  Outcome LoadDirectory(transfer::StagingOptions staging, const Options& options) {
    StoreFlags& target = command_.store_flags();
    target.creates = !flags_.is_dry_run;
    target.is_read_only = flags_.is_dry_run;
    const std::string directory = ResolvePath(target.directory).string();
    const bool is_new = RequireTarget(directory).has_value();
    const bool exists = ::access(directory.c_str(), F_OK) == 0;
    const std::optional<FileOwner> owner = IntendedOwner(directory);
    std::unique_ptr<Store> store;
    if (!is_new) {
      FIRN_TRY_ASSIGN(store, command_.Open(context_, options));
    }
    if (staging.temp_directory.empty()) {
      staging.temp_directory = exists ? directory : posix::ParentOf(directory);
    }
    transfer::StagedLoad staged(staging);
    FIRN_TRY(ChooseFirstNumber(store.get(), staged));
    FIRN_TRY(Stage(staged, staging.temp_directory));
    if (Outcome met = CheckLifetimes(store.get(), staged); !std::holds_alternative<int>(met)) {
      return met;
    }
    if (flags_.is_dry_run) {
      return Preview(store.get(), staged);
    }
    const auto progress = BeginWriting(staged);
    if (is_new) {
      FIRN_TRY_ASSIGN(store, command_.Open(context_, options));
    }
    FIRN_TRY(CheckReplacedRows(store.get(), staged));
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
    staging.keyspace_name_bytes_max = kKeyspaceNameBytesMax;
    FIRN_TRY_ASSIGN(const ResumePoint first, ResumePoint::Parse(flags_.resume_from));
    FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, command_.Open(context_));
    // Finds a wrong address before the input is consumed. The user need not be allowed to read.
    if (const auto probe = store->Get("firn load", Staleness(0));
        !probe && probe.error().kind == client::FailureKind::kUnavailable) {
      return probe.error();
    }
    if (staging.is_dump && !staging.drops_expiry) {
      FIRN_TRY_ASSIGN(const std::chrono::milliseconds now, store->Now());
      staging.now_ms = now.count();
    }
    transfer::StagedLoad staged(staging);
    FIRN_TRY(ChooseFirstNumber(store.get(), staged));
    FIRN_TRY(Stage(staged, staging.temp_directory));
    if (Outcome met = CheckLifetimes(store.get(), staged); !std::holds_alternative<int>(met)) {
      return met;
    }
    if (flags_.is_dry_run) {
      return Preview(store.get(), staged);
    }
    FIRN_TRY(CheckReplacedRows(store.get(), staged));
    ClusterLoad load(staged, *store, flags_.appends);
    Outcome outcome = load.Run(first, BeginWriting(staged));
    if (std::holds_alternative<int>(outcome)) {
      return PrintLoaded(staged, load.written_keys(), load.expired_keys());
    }
    written_ = load.DescribeWritten();
    has_conflict_ = load.has_conflict();
    return outcome;
  }

  Outcome Preview(Store* store, transfer::StagedLoad& staged) {
    constexpr std::size_t kShownKeys = 10;
    constexpr std::size_t kShownBytes = 2'000;
    FIRN_TRY(CheckReplacedRows(store, staged));
    progress_.Clear();
    std::size_t seen = 0;
    FIRN_TRY(staged.ForEach([&](const transfer::Record& record) {
      if (++seen <= kShownKeys && !context_.is_json) {
        context_.Print(context_.Encode(record.key) + "\t" +
                       context_.Encode(record.value.substr(0, kShownBytes)) +
                       (record.value.size() > kShownBytes ? "…\n" : "\n"));
      }
      return Result<void>();
    }));
    return PrintLoaded(staged, staged.keys(), 0);
  }

  Outcome PrintLoaded(const transfer::StagedLoad& staged, std::uint64_t keys,
                      std::uint64_t expired) {
    using transfer::Counted;
    written_ = "all keys were written";
    FIRN_TRY(input_.KeepBadRows());
    progress_.Clear();
    std::string text = (flags_.is_dry_run ? "would load " : "loaded ") + Counted(keys, "key");
    if (staged.duplicates() > 0) {
      text += (flags_.is_dry_run ? ", ignore " : ", ignored ") +
              Counted(staged.duplicates(), "duplicate row");
    }
    if (staged.expired_rows() > 0) {
      text += (flags_.is_dry_run ? ", ignore " : ", ignored ") +
              Counted(staged.expired_rows(), "expired row");
    }
    if (expired > 0) {
      text += ", ignored " + Counted(expired, "key") + " whose lease ended";
    }
    if (input_.bad_rows() > 0) {
      text += (flags_.is_dry_run ? ", and would set " : ", set ") +
              Counted(input_.bad_rows(), "bad row") + " aside in " + flags_.bad_rows_path;
    }
    input_.PrintSummary(context_.FormatResult({{"keys", keys},
                                               {"duplicates", staged.duplicates()},
                                               {"expired", staged.expired_rows() + expired},
                                               {"bad_rows", input_.bad_rows()}},
                                              text + "\n"));
    return kOk;
  }

  const StoreCommand& command_;
  const LoadFlags& flags_;
  const ClientContext& context_;
  ProgressLine progress_;
  LoadInput input_;
  transfer::InputOptions options_;
  std::string written_ = transfer::kNothingWritten;  // What to say after a failure.
  bool has_conflict_ = false;
};

}  // namespace

void AddLoadCommand(const ClientRoot& root) {
  const StoreCommand command(root, "load", "Load keys from JSON, CSV or TSV", "",
                             StoreAccess::kWrite);
  command.SetFooter(kLoadHelp);
  for (const char* notation : {"--base64", "--hex"}) {  // They would not apply to the file.
    command.RemoveArgument(notation);
  }
  auto& flags = command.New<LoadFlags>();
  flags.Declare(command);
  command.ExcludeDataFor("--resume-from");
  command.Run([command, &flags](const ClientContext& context) -> Outcome {
    return LoadJob(command, flags, context).Run();
  });
}

}  // namespace firn::cli
