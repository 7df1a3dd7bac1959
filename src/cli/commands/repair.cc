// SPDX-License-Identifier: Apache-2.0
//
// `firn repair` salvages a corrupt database into a new one, leaving the original unchanged. A
// signal aborts it like any other failure: partial output is removed first.
#include "db/repair/repair.h"

#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <filesystem>

#include "base/random.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/error_report.h"
#include "cli/common/file_owner.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/store/plaintext_output.h"
#include "db/recorded_options.h"
#include "env/posix_file_system.h"
#include "replica/state/replica_state.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

namespace fs = std::filesystem;

constexpr int kWithLosses = 3;
constexpr const char* kRepairVerb = "repair";

int RefuseNode(const std::string& directory) {
  std::fprintf(stderr,
               "firn repair: %s is the data directory of a node, which gets its data from its "
               "cluster\n"
               "firn repair: start the node, and the other members repair it. "
               "If it was the only node, repair the database in it, "
               "such as %s/store-1, to recover the keys as an embedded database\n",
               directory.c_str(), directory.c_str());
  return kFailed;
}

class Progress {
 public:
  explicit Progress(const server::StopSignals& signals) : signals_(signals) {}

  Result<void> operator()(std::uint64_t read, std::uint64_t all) {
    if (signals_.HasReason()) {
      return Error{ErrorCode::kClosed, "interrupted"};
    }
    if (is_terminal_ && read - shown_ >= kShownEvery) {
      shown_ = read;
      std::fprintf(stderr, "\r%s of %s ", text::RoundedSize(read).c_str(),
                   text::RoundedSize(all).c_str());
    }
    return {};
  }
  void End() const {
    if (shown_ > 0) {
      std::fputs("\r\033[K", stderr);
    }
  }

 private:
  static constexpr std::uint64_t kShownEvery = std::uint64_t{64} << 20;
  const server::StopSignals& signals_;
  const bool is_terminal_ = ::isatty(STDERR_FILENO) == 1;
  std::uint64_t shown_ = 0;
};

int Report(const std::string& to, const RepairReport& report) {
  for (const std::string& note : report.notes) {
    std::printf("note: %s\n", note.c_str());
  }
  for (const std::string& loss : report.losses) {
    std::printf("lost: %s\n", loss.c_str());
  }
  if (report.losses_not_listed > 0) {
    std::printf("lost: data in %" PRIu64 " more places\n", report.losses_not_listed);
  }
  std::printf("%s: %" PRIu64 " entries in %" PRIu64 " tables, ", to.c_str(), report.entries,
              report.tables);
  if (report.is_whole()) {
    std::puts("nothing is lost");
    return kOk;
  }
  if (report.entries_lost > 0) {
    std::printf("about %" PRIu64 " are lost\n", report.entries_lost);
  } else {
    std::puts("some are lost or outdated");
  }
  return kWithLosses;
}

std::optional<TimeRecord> TimeOfReplica(std::string_view state) {
  const Result<ReplicaState> decoded = DecodeReplicaState(state);
  return decoded ? decoded->time_record : std::nullopt;
}

int RunRepair(const std::string& from, const std::string& to) {
  const fs::path original = ResolvePath(from);
  if (RequireSource(from, PathKind::kNode)) {
    return RefuseNode(from);
  }
  const Result<void> outside =
      IsWithin(ResolvePath(to), original)
          ? Error{ErrorCode::kInvalidArgument,
                  to + ": is inside " + from +
                      ", which repair never modifies; choose another directory"}
          : Result<void>();
  for (const Result<void>& fit :
       {RequireSource(from, PathKind::kDatabase), outside, RequireTarget(to)}) {
    if (!fit) {
      return Fail(kRepairVerb, fit.error());
    }
  }
  const Result<server::StopSignals> signals = server::StopSignals::Install();
  if (!signals) {
    return Fail(kRepairVerb, signals.error());
  }
  const std::string target = ResolvePath(to).string();
  const auto owner = IntendedOwner(to, from);
  const Options options =
      ApplyRecordedOptions(ReadRecordedOptions(*PosixFileSystem(), from), {}).value_or(Options{});
  Progress progress(*signals);
  Result<RepairReport> report = Repair(RepairRequest{.files = PosixFileSystem(),
                                                     .from = original.string(),
                                                     .to = target,
                                                     .seed = EntropySeed(),
                                                     .on_progress = std::ref(progress),
                                                     .options = options,
                                                     .time_of_replica = TimeOfReplica});
  progress.End();
  if (report) {
    if (const std::string node = original.parent_path().string();
        RequireSource(node, PathKind::kNode)) {
      report->losses.push_back(
          "any writes since the store's last flush, which only the Raft log has: if the store is "
          "intact, run 'firn recover " +
          node + " --to NEW' to keep them");
    }
    const int exit_code = Report(to, *report);
    if (DirectoryHasArchiveKey(from)) {  // A node has the mark beside its store, not in it.
      if (const Result<void> marked = WriteEncryptionMark(*PosixFileSystem(), target); !marked) {
        return Fail(kRepairVerb, marked.error());
      }
      PrintWarning(kRepairVerb, PlaintextWarning(to, kPlaintextDirectoryAdvice));
    }
    const Result<void> transferred = TransferOwnership(target, owner);
    return transferred ? exit_code : Fail(kRepairVerb, transferred.error());
  }
  if (report.error().code == ErrorCode::kClosed) {
    std::fprintf(stderr, "firn repair: interrupted; removed the partial output in %s\n",
                 to.c_str());
    return kFailed;
  }
  return Fail(kRepairVerb, report.error());
}

}  // namespace

void AddRepairCommand(const Command& firn) {
  const Command repair =
      firn.Add("repair", "Salvage a corrupt database into a new one", R"(Examples:
  firn repair /var/lib/app --to /var/lib/app.new

Use this when a database fails to open or reads report corruption. Copies intact tables, the
readable blocks of corrupt ones, and all readable log records. Tolerates a missing SUPER file,
manifest, table or log segment. Reports each loss by file, offset and key range. DIR is not modified
and must not be in use. The target must be missing or empty, and needs about as much space as DIR.
A repair can write larger files than it reads, so leave room for them.

If the manifest is lost, deleted keys may reappear. A node's store lacks the writes that are only in
the Raft log. Both count as a loss. The repaired database needs a new prefix for its archive, and the
archive's key if the original had one.

Exit codes: 0 no data lost, 3 repaired with the listed losses, 1 failure (output removed).)");
  const auto& from = DirectoryArgument(repair, "Directory of the corrupt database");
  const auto& to = repair.Required("--to", "Directory for the new database");
  repair.Run([&] { return RunRepair(from, to); });
}

}  // namespace firn::cli
