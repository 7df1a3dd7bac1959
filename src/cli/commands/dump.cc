// SPDX-License-Identifier: Apache-2.0
//
// `firn dump` writes one snapshot of the keys as JSON Lines, CSV or TSV.
#include <algorithm>
#include <optional>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/archive/key_flag.h"
#include "cli/commands/cluster_dump.h"
#include "cli/commands/commands.h"
#include "cli/common/command_output.h"
#include "cli/common/json_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/prefix_end.h"
#include "cli/common/progress_line.h"
#include "cli/common/strict_flag.h"
#include "cli/store/plaintext_output.h"
#include "cli/store/store_command.h"
#include "cli/store/stores.h"
#include "cli/transfer/directory_dump.h"
#include "cli/transfer/dump_writer.h"
#include "cli/transfer/table_writer.h"
#include "cli/transfer/value_writer.h"

namespace firn::cli {
namespace {

constexpr const char* kDumpHelp = R"(Examples:
  firn dump --data db | zstd > db.jsonl.zst
  firn dump users.csv --prefix user: --table
  firn dump --prefix event: --values
  firn dump --no-etcd --endpoints old:7101 | firn load - --endpoints new:7101
  firn dump --etcd | firn load - --etcd --endpoints other:7101

Reads one snapshot, also while another process writes the directory. JSON Lines keeps every byte,
keyspace, expiry time and lease. CSV and TSV have two columns, and refuse what 'firn load' could not
restore. --table and --values write the values without their keys. In CSV and TSV, an apostrophe
guards each cell that a spreadsheet would run or convert. FILE appears only once it is complete and
synced.

A dump with --keyspace has the options of that keyspace, but not its name. To load a dump into etcd's
API, add --no-expiry, and either --keyspace or --no-keyspaces. A dump cannot read values that need
your own merge operator. A dump of a cluster fails if your roles hide a keyspace or a part of one.
It also fails if etcd's API has keys, until --etcd or --no-etcd chooses an API.

A table has at most 16,384 columns, and needs a temporary file of about its size. --fields,
--key-column and --value-column imply --table. In a pipe, check the exit code of the dump, because a
CSV or TSV dump that is killed may end within a cell.

Exit codes: 0 success, 2 usage error or unfit format, 3 unavailable, 4 refused, 6 other failure.)";

struct DumpFlags {
  void Declare(const Command& command) {
    command.Bind("FILE", path, "Output file, or - for standard output").ShowDefault();
    command.Bind("--format", format, "Format [by the name of FILE, else jsonl]")
        .Check(OneOf({"jsonl", "csv", "tsv"}));
    command.Bind("--start", start, "Start of the range (inclusive)");
    command.Bind("--end", end, "End of the range (exclusive)");
    command.Bind("--prefix", prefix, "Dump the keys with this prefix")
        .Excludes({"--start", "--end"});
    command.Bind("--no-keyspaces", omits_keyspaces, "Dump only the keys outside of keyspaces")
        .Excludes({"--keyspace"});
    command.Bind("--no-etcd", omits_etcd, "Dump firn.v1 even if etcd's API has keys")
        .Excludes({"--etcd", "--etcd-endpoint"});
    command.Bind("--no-expiry", options.drops_expiry, "Omit expiry times and leases");
    DeclareLayouts(command);
    command.Bind("--plain", options.is_plain, "CSV: for programs; no guards or byte order mark");
    command.Bind("--mark-empty", marks_empty, "Write [] instead of nothing, so that it loads");
    command.Bind("--force", may_replace, "Overwrite an existing file");
    command.Bind("--progress", shows_progress, "Show progress even without a terminal");
  }

  void DeclareLayouts(const Command& command) {
    command.Bind("--table", is_table, "CSV with a column for each field of the JSON values");
    command.Bind("--fields", table.fields, "Table: only these fields, in this order")
        .CommaSeparated();
    command.Bind("--key-column", table.key_column, "Table: add the keys, under this name");
    command.Bind("--value-column", table.value_column,
                 "Table: put values that are no JSON objects under this name");
    command.Bind("--null", table.null_text, "Table: write null as this text [an empty cell]");
    table.temp_directory = "/var/tmp";  // Unlike /tmp, it is rarely in memory.
    DefaultFromEnvironment("TMPDIR", table.temp_directory);
    command
        .Bind("--temp-dir", table.temp_directory,
              "Table: where rows wait for the header [$TMPDIR or /var/tmp]")
        .Check(ExistingDirectory().Unlisted());
    command.Bind("--values", lists_values, "Write each value as a line")
        .Excludes({"--table", "--fields", "--key-column", "--value-column", "--null"});
  }

  bool writes_table() const {
    return is_table || !table.fields.empty() || table.key_column || table.value_column ||
           !table.null_text.empty();
  }

  Result<transfer::DumpOptions> ReadDumpOptions() const {
    using transfer::FileFormat;
    const std::string extension = transfer::ExtensionOf(path);
    for (const char* other : {"gz", "zst", "xz", "bz2", "zip", "xlsx", "xls", "ods", "parquet"}) {
      if (extension == other) {
        return transfer::BadInput("cannot write ." + extension +
                                  " files: choose .jsonl, .csv or .tsv, and compress in a pipe");
      }
    }
    transfer::DumpOptions result = options;
    result.format = transfer::FormatNamed(format.empty() ? extension : format)
                        .value_or(writes_table() ? FileFormat::kCsv : FileFormat::kJsonLines);
    if (writes_table() && result.format == FileFormat::kJsonLines) {
      return transfer::BadInput(
          "a table is CSV or TSV: for JSON Lines of the values, add --values instead");
    }
    if (marks_empty && result.format != FileFormat::kJsonLines) {
      return transfer::BadInput("--mark-empty is for JSON Lines, not for CSV or TSV");
    }
    if (lists_values && result.format != FileFormat::kJsonLines) {
      return transfer::BadInput("--values writes no CSV or TSV: add --table instead");
    }
    return result;
  }

  std::unique_ptr<transfer::RecordWriter> NewWriter(const transfer::DumpOptions& read_options,
                                                    transfer::RecordWriter::Output output) const {
    if (writes_table()) {
      return std::make_unique<transfer::TableWriter>(read_options, table, std::move(output));
    }
    if (lists_values) {
      return std::make_unique<transfer::ValueWriter>(read_options, std::move(output));
    }
    return std::make_unique<transfer::DumpWriter>(read_options, std::move(output));
  }

  Result<KeySpan> ReadSpan(const ClientContext& context) const {
    KeySpan keys;
    FIRN_TRY_ASSIGN(keys.start, context.Decode(prefix.empty() ? start : prefix));
    FIRN_TRY_ASSIGN(keys.end, prefix.empty() ? context.Decode(end) : PrefixEnd(keys.start));
    return keys;
  }

  std::string path = "-";
  std::string format;
  std::string start;
  std::string end;
  std::string prefix;
  transfer::DumpOptions options;
  transfer::TableLayout table;
  bool is_table = false;
  bool lists_values = false;
  bool omits_keyspaces = false;
  bool omits_etcd = false;
  bool marks_empty = false;
  bool may_replace = false;
  bool shows_progress = false;
};

// Unlike a hint, this waits for the answer as long as for any other request.
Reply<bool> HasEtcdKeys(const ClientContext& context, const KeySpan& keys) {
  FIRN_TRY_ASSIGN(const auto status, context.Call(v1::GetStatusRequest()));
  if (status.etcd_urls().empty()) {  // Another member may serve them, or this one did.
    v1::GetSpaceUsageRequest request;
    request.set_api(v1::API_ETCD);
    FIRN_TRY_ASSIGN(const auto usage, context.Call(request));
    return std::ranges::any_of(usage.apis(), [](const v1::ApiSpace& space) {
      return space.api() == v1::API_ETCD && space.total().keys() > 0;
    });
  }
  FIRN_TRY_ASSIGN(auto connection, EtcdConnection::Discover(context, context.client_options));
  bool has_keys = false;
  FIRN_TRY(NewEtcdStore(std::move(connection))
               ->Scan({.keys = keys, .limit = 1, .keys_only = true},
                      [&](const StoreEntry&) { return has_keys = true; }));
  return has_keys;
}

// Passes records on, and reports progress also while the writer has no output.
class ObservedSink final : public transfer::RecordSink {
 public:
  ObservedSink(transfer::RecordSink& sink, std::function<void()> on_progress)
      : sink_(sink), on_progress_(std::move(on_progress)) {}

  Result<void> AddKeyspace(std::string_view name, const KeyspaceOptions& options) override {
    return sink_.AddKeyspace(name, options);
  }
  Result<void> Add(const transfer::Record& record) override {
    unshown_bytes_ += record.key.size() + record.value.size();
    if (unshown_bytes_ >= transfer::RecordWriter::kOutputBytes) {
      unshown_bytes_ = 0;
      on_progress_();
    }
    return sink_.Add(record);
  }

 private:
  transfer::RecordSink& sink_;
  const std::function<void()> on_progress_;
  std::size_t unshown_bytes_ = 0;
};

class DumpJob {
 public:
  DumpJob(const StoreCommand& command, const DumpFlags& flags, const StrictFlag& strict,
          const ClientContext& context)
      : command_(command), flags_(flags), strict_(strict), context_(context) {}

  int Run() {
    const int exit_code = context_.Report(Dump());
    if (exit_code != kOk && output_ && output_->is_truncated()) {
      context_.Warn(flags_.writes_table() || flags_.lists_values
                        ? "the output is truncated"
                        : "the output is truncated, and 'firn load' will reject it");
    }
    return exit_code;
  }

 private:
  Outcome Dump() {
    FIRN_TRY(RejectCluster(flags_.path));
    FIRN_TRY_ASSIGN(const transfer::DumpOptions options, flags_.ReadDumpOptions());
    FIRN_TRY_ASSIGN(const KeySpan keys, flags_.ReadSpan(context_));
    FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, command_.Open(context_));
    if (Outcome checked = CheckOtherApi(*store, keys); !std::holds_alternative<int>(checked)) {
      return checked;
    }
    const OutputOptions destination{.may_replace = flags_.may_replace,
                                    .out = context_.streams.out,
                                    .err = context_.streams.err};
    FIRN_TRY_ASSIGN(CommandOutput output, CommandOutput::Open(flags_.path, destination));
    output_.emplace(std::move(output));
    if (strict_.is_set()) {  // A mere warning comes last, so that a failed dump has none.
      FIRN_TRY(WarnOfPlaintext());
    }
    return Write(*store, keys, options);
  }

  // With --etcd, the user has chosen an API, and there is no doubt.
  Outcome CheckOtherApi(Store& store, const KeySpan& keys) const {
    if (store.kind() == StoreKind::kDirectory || flags_.omits_etcd || has_keyspace()) {
      return kOk;
    }
    // If the cluster is down, only this request waits for it.
    FIRN_TRY(store.Scan({.keys = keys, .limit = 1, .keys_only = true},
                        [](const StoreEntry&) { return false; }));
    if (store.kind() == StoreKind::kEtcd) {
      command_.PointToOtherApi(context_, keys, " in a second dump, if you need both APIs");
      return kOk;
    }
    const Reply<bool> has_keys = HasEtcdKeys(context_, keys);
    if (!has_keys) {
      return transfer::BadInput(
          "cannot tell whether etcd's API has keys, which only --etcd dumps: " +
          has_keys.error().context + "; --no-etcd skips this check");
    }
    if (*has_keys) {
      return transfer::BadInput(
          "etcd's API has keys, which a dump of firn.v1 leaves out: dump them with --etcd, "
          "and those of firn.v1 with --no-etcd");
    }
    return kOk;
  }

  Outcome Write(Store& store, const KeySpan& keys, const transfer::DumpOptions& options) {
    ProgressLine progress(context_.streams.err, flags_.shows_progress);
    // On a terminal, progress would mix with the keys.
    const bool has_progress = !output_->is_terminal();
    const Database* database = store.database();
    const std::uint64_t all =
        database != nullptr ? transfer::EstimateKeys(*database, ScopeOf(keys)) : 0;
    std::unique_ptr<transfer::RecordWriter> writer;
    const auto show_progress = [&] {
      if (has_progress) {
        progress.ShowStep("dumping", writer->keys(), all, text::RoundedSize(output_->bytes()));
      }
    };
    writer = flags_.NewWriter(options, [&](std::string_view bytes) {
      Result<void> appended = output_->Append(bytes);
      show_progress();
      return appended;
    });
    ObservedSink sink(*writer, show_progress);
    if (Outcome read = ReadKeys(store, keys, sink); !std::holds_alternative<int>(read)) {
      return read;
    }
    FIRN_TRY(writer->Finish());
    // A load refuses empty input, because a dump that fails at its start leaves the same.
    if (flags_.marks_empty && output_->bytes() == 0) {
      FIRN_TRY(output_->Append("[]\n"));
    }
    FIRN_TRY(output_->Finish());
    progress.Clear();
    if (const std::string note = writer->Note(); !note.empty()) {
      context_.Warn(note);
    }
    if (!strict_.is_set()) {
      FIRN_TRY(WarnOfPlaintext());
    }
    output_->PrintSummary(context_.FormatResult(
        {{"file", flags_.path}, {"keys", writer->keys()}, {"size_bytes", output_->bytes()}},
        flags_.path + ": " + transfer::Counted(writer->keys(), "key") + ", " +
            text::RoundedSize(output_->bytes()) + "\n"));
    return kOk;
  }

  Result<void> WarnOfPlaintext() {
    if (output_->is_terminal()) {
      return {};
    }
    const PlaintextFile file{flags_.path, SourceHasArchiveKey(), command_.Has(KeyFlag::kName)};
    const std::optional<std::string> warning = file.Warning();
    return warning ? strict_.WarnOrStop(*warning, context_.streams.err) : Result<void>();
  }

  Reply<bool> SourceHasArchiveKey() const {
    if (command_.has_directory()) {
      return DirectoryHasArchiveKey(command_.store_flags().directory);
    }
    if (command_.kind() == StoreKind::kFirn) {
      return NodeHasArchiveKey(context_);
    }
    FIRN_TRY_ASSIGN(const auto etcd, command_.ConnectToEtcd(context_));
    return etcd->HasArchiveKey();
  }

  Outcome ReadKeys(Store& store, const KeySpan& keys, transfer::RecordSink& sink) const {
    if (has_keyspace()) {
      FIRN_TRY_ASSIGN(const KeyspaceOptions options, store.SelectedKeyspaceOptions());
      FIRN_TRY(sink.AddKeyspace("", options));
    }
    if (store.kind() != StoreKind::kDirectory) {
      return DumpCluster({.context = context_,
                          .store = store,
                          .keys = keys,
                          .keyspace = ScopeOf(keys).keyspace,
                          .drops_leases = flags_.options.drops_expiry},
                         sink);
    }
    FIRN_TRY(transfer::DumpDirectory(*store.database(), ScopeOf(keys), sink));
    return kOk;
  }

  bool has_keyspace() const { return !command_.store_flags().keyspace.empty(); }

  transfer::DumpScope ScopeOf(const KeySpan& keys) const {
    transfer::DumpScope scope{.lower = keys.start};
    if (!keys.end.empty()) {
      scope.upper = std::max(keys.start, keys.end);
    }
    if (flags_.omits_keyspaces || has_keyspace()) {
      scope.keyspace = command_.store_flags().keyspace;
    }
    return scope;
  }

  const StoreCommand& command_;
  const DumpFlags& flags_;
  const StrictFlag& strict_;
  const ClientContext& context_;
  std::optional<CommandOutput> output_;
};

}  // namespace

void AddDumpCommand(const ClientRoot& root) {
  const StoreCommand command(root, "dump", "Write keys as JSON Lines, CSV or TSV", "",
                             StoreAccess::kRead);
  command.SetFooter(kDumpHelp);
  for (const char* notation : {"--base64", "--hex"}) {  // They would not apply to the file.
    command.RemoveArgument(notation);
  }
  auto& flags = command.New<DumpFlags>();
  flags.Declare(command);
  command.ExcludeDataFor("--no-etcd");
  command.OverrideUrlKeyspaceWith("--no-keyspaces");
  const StrictFlag strict(command);
  command.Run([command, &flags, strict](const ClientContext& context) -> Outcome {
    return DumpJob(command, flags, strict, context).Run();
  });
}

}  // namespace firn::cli
