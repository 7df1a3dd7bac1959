// SPDX-License-Identifier: Apache-2.0
//
// `firn dump` writes one snapshot of the keys as JSON Lines, CSV or TSV.
#include <algorithm>
#include <cerrno>
#include <map>
#include <optional>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/common/atomic_file.h"
#include "cli/common/json_output.h"
#include "cli/common/prefix_end.h"
#include "cli/common/private_files.h"
#include "cli/common/progress_line.h"
#include "cli/store/store_command.h"
#include "cli/transfer/directory_dump.h"
#include "cli/transfer/dump_writer.h"

namespace firn::cli {
namespace {

constexpr const char* kDumpHelp = R"(Examples:
  firn dump --data db | zstd > db.jsonl.zst
  firn dump users.csv --prefix user:
  firn dump --etcd | firn load - --etcd --endpoints other:7101

Reads one snapshot, also while another process writes the directory. JSON Lines keeps every byte,
keyspace, expiry time and lease. CSV and TSV have two columns, and refuse what 'firn load' could not
restore. In them, an apostrophe guards each cell that a spreadsheet would run or convert. FILE
appears only once it is complete and synced.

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
    command.Bind("--no-expiry", options.drops_expiry, "Omit expiry times and leases");
    command.Bind("--plain", options.is_plain, "CSV: for programs; no guards or byte order mark");
    command.Bind("--force", may_replace, "Overwrite an existing file");
    command.Bind("--progress", shows_progress, "Show progress even without a terminal");
  }

  Result<transfer::DumpOptions> ReadDumpOptions() const {
    const std::string extension = transfer::ExtensionOf(path);
    for (const char* other : {"gz", "zst", "xz", "bz2", "zip", "xlsx", "xls", "ods", "parquet"}) {
      if (extension == other) {
        return transfer::BadInput("cannot write ." + extension +
                                  " files: choose .jsonl, .csv or .tsv, and compress in a pipe");
      }
    }
    transfer::DumpOptions result = options;
    result.format = transfer::FormatNamed(format.empty() ? extension : format)
                        .value_or(transfer::FileFormat::kJsonLines);
    return result;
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
  bool omits_keyspaces = false;
  bool may_replace = false;
  bool shows_progress = false;
};

// A key whose lease has ended since the snapshot is gone, so it is left out.
Outcome DumpCluster(Store& store, const KeySpan& keys, bool drops_leases,
                    transfer::RecordSink& sink) {
  std::map<std::int64_t, std::optional<std::chrono::seconds>> ttls;
  const auto add = [&](const StoreEntry& entry) -> Outcome {
    transfer::Record record{.key = entry.key, .value = entry.value};
    if (entry.lease != 0 && !drops_leases) {
      if (!ttls.contains(entry.lease)) {
        FIRN_TRY_ASSIGN(ttls[entry.lease], store.LeaseTtl(entry.lease));
      }
      if (!ttls[entry.lease]) {
        return kOk;
      }
      record.lease = entry.lease;
      record.lease_ttl = std::max<std::int64_t>(1, ttls[entry.lease]->count());
    }
    FIRN_TRY(sink.Add(record));
    return kOk;
  };
  Outcome outcome = kOk;
  FIRN_TRY(store.Scan({.keys = keys}, [&](const StoreEntry& entry) {
    outcome = add(entry);
    return std::holds_alternative<int>(outcome);
  }));
  return outcome;
}

class DumpJob {
 public:
  DumpJob(const StoreCommand& command, const DumpFlags& flags, const ClientContext& context)
      : command_(command), flags_(flags), context_(context) {}

  int Run() {
    const int exit_code = context_.Report(Dump());
    if (exit_code != kOk && flags_.path == "-" && bytes_ > 0) {
      context_.Warn("the output is truncated, and 'firn load' will reject it");
    }
    return exit_code;
  }

 private:
  Outcome Dump() {
    FIRN_TRY_ASSIGN(const transfer::DumpOptions options, flags_.ReadDumpOptions());
    FIRN_TRY_ASSIGN(const KeySpan keys, flags_.ReadSpan(context_));
    if (command_.kind() == StoreKind::kDirectory) {
      KeepNewFilesAsPrivateAs(command_.store_flags().directory);
    } else {
      KeepNewFilesPrivate();
    }
    FIRN_TRY_ASSIGN(const std::unique_ptr<Store> store, command_.Open(context_));
    if (flags_.path != "-") {
      FIRN_TRY_ASSIGN(AtomicFile file, AtomicFile::Begin(flags_.path, flags_.may_replace));
      file_.emplace(std::move(file));
    }
    ProgressLine progress(context_.streams.err, flags_.shows_progress);
    // On a terminal, progress would mix with the keys.
    const bool has_progress = file_ || ::isatty(::fileno(context_.streams.out)) != 1;
    const Database* database = store->database();
    const std::uint64_t all =
        database != nullptr ? transfer::EstimateKeys(*database, ScopeOf(keys)) : 0;
    transfer::DumpWriter writer(options, [&](std::string_view bytes) {
      if (has_progress) {
        progress.ShowStep("dumping", writer.keys(), all, text::RoundedSize(bytes_ + bytes.size()));
      }
      return Append(bytes);
    });
    if (Outcome read = ReadKeys(*store, keys, writer); !std::holds_alternative<int>(read)) {
      return read;
    }
    FIRN_TRY(writer.Finish());
    if (!file_) {
      return kOk;
    }
    FIRN_TRY(file_->Finish());
    progress.Clear();
    return context_.PrintResult(
        {{"file", flags_.path}, {"keys", writer.keys()}, {"size_bytes", bytes_}},
        flags_.path + ": " + transfer::Counted(writer.keys(), "key") + ", " +
            text::RoundedSize(bytes_) + "\n");
  }

  Outcome ReadKeys(Store& store, const KeySpan& keys, transfer::RecordSink& sink) const {
    if (store.kind() != StoreKind::kDirectory) {
      return DumpCluster(store, keys, flags_.options.drops_expiry, sink);
    }
    FIRN_TRY(transfer::DumpDirectory(*store.database(), ScopeOf(keys), sink));
    return kOk;
  }

  transfer::DumpScope ScopeOf(const KeySpan& keys) const {
    transfer::DumpScope scope{.lower = keys.start};
    if (!keys.end.empty()) {
      scope.upper = std::max(keys.start, keys.end);
    }
    if (flags_.omits_keyspaces || command_.Has("--keyspace")) {
      scope.keyspace = command_.store_flags().keyspace;
    }
    return scope;
  }

  Result<void> Append(std::string_view bytes) {
    bytes_ += bytes.size();
    if (file_) {
      return file_->Append(bytes);
    }
    std::FILE* out = context_.streams.out;
    if (std::fwrite(bytes.data(), bytes.size(), 1, out) != 1 || std::fflush(out) != 0) {
      std::clearerr(out);
      return posix::SystemError("write", "standard output", errno);
    }
    return {};
  }

  const StoreCommand& command_;
  const DumpFlags& flags_;
  const ClientContext& context_;
  std::optional<AtomicFile> file_;
  std::uint64_t bytes_ = 0;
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
  command.Run([command, &flags](const ClientContext& context) -> Outcome {
    return DumpJob(command, flags, context).Run();
  });
}

}  // namespace firn::cli
