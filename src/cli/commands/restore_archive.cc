// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/restore_archive.h"

#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "archive/restore/run_chain.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "cli/archive/archive_location.h"
#include "cli/archive/archive_restore.h"
#include "cli/common/file_owner.h"
#include "cli/common/new_cluster.h"
#include "cli/common/notation.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/progress_ticker.h"
#include "db/database_handle.h"
#include "db/directory/location.h"
#include "db/option_values.h"

namespace firn::cli {

namespace {

Result<int> RestoreLibraryMoment(const FoundMoment& moment, const std::string& directory,
                                 bool shows_progress) {
  FIRN_TRY(RejectNodeDirectory(directory));
  FIRN_TRY(RejectNestedDatabase(directory));
  const std::string target = ResolvePath(directory).string();
  const auto owner = IntendedOwner(target);
  OptionValues defaults;
  FIRN_TRY_ASSIGN(const StatePoint state,
                  WithProgress(
                      "restoring",
                      [&] {
                        return RestorePlanned(SystemEnvironment(defaults),
                                              {.options = {.store = moment.archive.store}}, target,
                                              moment.plan, RestoredTables::kDownloaded);
                      },
                      shows_progress));
  FIRN_TRY(TransferOwnership(target, owner));
  std::printf("%s: a database with the state of %s\n", directory.c_str(),
              DescribePoint(state).c_str());
  return kOk;
}

Result<int> RestoreMemberMoment(const std::vector<FoundArchive>& archives,
                                const FoundMoment& moment, const std::string& directory,
                                bool is_cold, bool shows_progress) {
  FIRN_TRY(RequireTarget(directory, {PathKind::kUnfinishedNode}));
  const std::string target = ResolvePath(directory).string();
  const auto owner = IntendedOwner(target);
  FIRN_TRY_ASSIGN(const RestoredNode node,
                  WithProgress(
                      "restoring",
                      [&] {
                        return RestoreNode(
                            archives, moment, NewNodeSetup(target),
                            is_cold ? RestoredTables::kCold : RestoredTables::kDownloaded);
                      },
                      shows_progress));
  FIRN_TRY(TransferOwnership(target, owner));
  const std::string source = LocationOf(*moment.archive.store);
  PrintNewCluster(directory, node.identity,
                  ", with the state of " + DescribePoint(node.point) + " from " + source);
  if (is_cold) {
    std::printf("its tables are still in the archive: add --archive and --archive-local-limit\n");
  }
  return kOk;
}

// A member's folder may have been copied to a place with another name.
Result<bool> IsOfLibrary(const FoundArchive& archive) {
  if (archive.member) {
    return false;
  }
  ArchiveStore store(archive.store);
  FIRN_TRY_ASSIGN(std::vector<RunChain> chains, RunChain::ReadAll(store));
  if (chains.size() > 1 && HasDamage(chains.back().Last())) {
    chains.pop_back();
  }
  FIRN_TRY_ASSIGN(const ArchiveManifest newest, chains.back().Last());
  return newest.base->point.applied.state.empty();
}

// Whether to read `source` as a backup, after the search for an archive has failed with `error`.
// Only kNotFound proves that there is no archive. But credentials may allow reading a backup and
// deny listings, so another failure is reported only if there is no backup either.
bool MayBeBackup(const std::string& source, const Error& error) {
  const bool is_url = IsStoreUrl(source);
  if (error.code == ErrorCode::kUnavailable || (is_url && SplitStoreUrl(source).name.empty())) {
    return false;
  }
  if (error.code == ErrorCode::kNotFound) {
    return true;
  }
  std::string path = source;
  if (is_url) {
    const Result<BackupPlace> place = OpenBackupPlace(source);
    if (!place) {
      return false;
    }
    const Result<std::string> start = place->store->Get(place->name, 0, 1);
    if (start || start.error().code != ErrorCode::kNotFound) {
      return true;
    }
    path = place->Url();
  }
  const PathKind kind = RecognizePath(path).value_or(PathKind::kMissing);
  return kind == PathKind::kBackupFolder || kind == PathKind::kDatabase;
}

}  // namespace

Result<int> ArchiveRestoreFlags::RestoreMoment(const std::vector<FoundArchive>& archives,
                                               const WantedMoment& wanted,
                                               const std::string& directory) const {
  const FoundArchive& first = archives.front();
  FIRN_TRY_ASSIGN(const bool is_library, IsOfLibrary(first));
  if (is_library && wanted.etcd_revision) {
    return Error{ErrorCode::kInvalidArgument, "an archive of the library has no etcd revisions"};
  }
  if (is_cold_ && !first.member) {
    return Error{
        ErrorCode::kInvalidArgument,
        "--cold needs a member's folder; a program opens the library's archive in an empty "
        "directory, with local_bytes_max"};
  }
  FIRN_TRY_ASSIGN(const FoundMoment moment, FindMoment(archives, wanted));
  FIRN_TRY(moment_.WarnOrStop(moment));
  return is_library ? RestoreLibraryMoment(moment, directory, shows_progress_)
                    : RestoreMemberMoment(archives, moment, directory, is_cold_, shows_progress_);
}

ArchiveRestoreFlags::ArchiveRestoreFlags(const Command& command, const StrictFlag& strict,
                                         const bool& shows_progress)
    : moment_(command, "--at", strict),
      is_cold_(
          command.Flag("--cold", "Leave the tables in the archive, for --archive-local-limit")),
      shows_progress_(shows_progress) {}

Result<std::optional<int>> ArchiveRestoreFlags::RestoreIfArchive(
    const std::string& source, const std::string& directory,
    const encryption::OptionalKey& key) const {
  using ExitCode = std::optional<int>;
  const Result<WantedMoment> wanted = moment_.Read();
  if (!wanted) {
    std::fprintf(stderr, "firn restore: %s\n", wanted.error().context.c_str());
    return ExitCode(kUsage);
  }
  std::error_code ignored;
  const bool is_url = IsStoreUrl(source);
  const bool needs_archive = moment_.has_any() || is_cold_;
  if (!is_url && !needs_archive &&
      (source == "-" || !std::filesystem::is_directory(source, ignored))) {
    return ExitCode();
  }
  // A backup at a file URL is no directory, and so no store.
  const Result<std::vector<FoundArchive>> archives = FindArchives(source, moment_.from(), key);
  if (!archives && !needs_archive && MayBeBackup(source, archives.error())) {
    return ExitCode();
  }
  FIRN_TRY(archives);
  if (directory.empty()) {
    std::fputs("firn restore: this is an archive, which 'firn archive verify' checks\n", stderr);
    return ExitCode(kUsage);
  }
  Result<int> restored = RestoreMoment(*archives, *wanted, directory);
  if (HasDamage(restored) || (!restored && restored.error().code == ErrorCode::kNotFound)) {
    std::fprintf(stderr, "firn restore: %s\nfirn restore: nothing was restored; %s\n",
                 EscapeMessage(restored.error().Describe()).c_str(),
                 HasDamage(restored)
                     ? "'firn archive verify' lists the damage, which other moments or members "
                       "(--from) may not need"
                     : "'firn archive list' shows the moments for --at and --revision");
    return ExitCode(kFailed);
  }
  FIRN_TRY_ASSIGN(const int exit_code, std::move(restored));
  return ExitCode(exit_code);
}

}  // namespace firn::cli
