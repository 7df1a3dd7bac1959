// SPDX-License-Identifier: Apache-2.0
#include "cli/store/directory_opener.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <utility>

#include "archive/archived_engine.h"
#include "archive/cold/archived_tables.h"
#include "archive/encryption/encrypted_store.h"
#include "archive/format/archive_manifest.h"
#include "archive/format/local_record.h"
#include "archive/identity/home.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/archive/recorded_store.h"
#include "cli/common/lifetime_text.h"
#include "cli/common/notation.h"
#include "db/database_handle.h"
#include "db/follow/directory_source.h"
#include "db/open_reader.h"
#include "db/option_values.h"
#include "db/recorded_options.h"
#include "db/tree/event_log.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "firn/s3.h"

namespace firn::cli {
namespace {

// The record also lists tables that compactions have deleted, so it cannot tell by itself.
bool IsRefusedForColdTables(const Result<std::shared_ptr<Engine>>& opened,
                            const std::string& directory) {
  return !opened && opened.error().code == ErrorCode::kInvalidArgument &&
         ReadLocalRecord(*PosixFileSystem(), directory).value_or(std::nullopt).has_value();
}

// A command that writes takes the archive over. Without --archive, it does so only if nothing
// suggests that another directory is the writer (I-A27).
Result<void> CheckIsWriter(const std::string& directory, const LocalRecord& record) {
  FileSystem& files = *PosixFileSystem();
  const std::string path = files.CanonicalPath(directory);
  const std::string subject = directory + ": has tables only in " + record.url;
  if (const auto original = FindOriginal(files, path, record.url)) {
    return Error{ErrorCode::kInvalidArgument,
                 subject + ", and is a copy of " + original->path +
                     ", which a write would cut off from that archive: work on the result of 'firn "
                     "restore', or pass --archive to replace the original"};
  }
  const bool may_be_past_moment = record.local_bytes_max == 0;
  const bool may_be_copied_while_open =
      record.lineage.shared.is_growing() && ReadHome(files, path, record.url).directory != path;
  if (may_be_past_moment || may_be_copied_while_open) {
    return Error{
        ErrorCode::kInvalidArgument,
        subject + ": pass --archive to confirm that this directory is that archive's writer"};
  }
  return {};
}

// With a wrong URL or key, a read would report damage, and a write would fail only at the end.
// During an outage, the local keys can still be read.
Result<void> CheckIsArchiveOf(const LocalRecord& record, const std::shared_ptr<ObjectStore>& store,
                              bool writes) {
  ArchiveStore archive(store);
  const Result<std::optional<ArchiveManifest>> newest = ReadNewestManifest(archive);
  if (!newest) {
    return writes || newest.error().code == ErrorCode::kInvalidArgument ? newest.error()
                                                                        : Result<void>();
  }
  if (!*newest || (*newest)->database_id != record.database_id) {
    return Error{
        ErrorCode::kInvalidArgument,
        LocationOf(*store) + ": not the archive of this database: check the URL and endpoint"};
  }
  return {};
}

// Without a recorded limit, cold tables stay cold and local ones stay local.
constexpr std::uint64_t kNeverReached = std::uint64_t{1} << 60;

std::uint64_t LimitFor(const LocalRecord& record) {
  return record.local_bytes_max > 0 ? record.local_bytes_max : kNeverReached;
}

}  // namespace

struct DirectoryOpener::Archive {
  ArchiveSetup setup{};
  // For reads only.
  std::shared_ptr<ArchiveStore> store{};
  std::shared_ptr<ArchivedTables> tables{};

  Result<void> AddRecorded(const LocalRecord& record) const {
    const auto open = [this](const std::string& url) -> Result<std::shared_ptr<ArchiveStore>> {
      FIRN_TRY_ASSIGN(std::shared_ptr<ObjectStore> other, setup.open_store(url));
      return std::make_shared<ArchiveStore>(std::move(other));
    };
    return tables->AddAllRecorded(record.files, store, open);
  }

  // A writer records a table before it evicts it.
  Result<bool> FindCold(const TableName& name) const {
    if (tables->PlaceOf(name) != TablePlace::kCold) {
      FIRN_TRY_ASSIGN(const auto record, ReadLocalRecord(tables->disk(), tables->directory()));
      FIRN_TRY(AddRecorded(record.value_or(LocalRecord{})));
    }
    return tables->PlaceOf(name) == TablePlace::kCold;
  }
};

DirectoryOpener::DirectoryOpener(const Command& command)
    : command_(command),
      url_(command.Option("--archive", "URL of the database's archive, for its cold tables")),
      key_flag_(command) {}

const DirectoryOpener& DirectoryOpener::AddTo(const Command& command) {
  return command.New(DirectoryOpener(command));
}

const DirectoryOpener& DirectoryOpener::AddToWriter(const Command& command) {
  DirectoryOpener& opener = command.New(DirectoryOpener(command));
  opener.keep_changes_ = &command.Option(
      "--keep-changes", "Keep that database's changes for 'firn watch' this long, such as 1h");
  return opener;
}

const DirectoryOpener& DirectoryOpener::ForReadingArchive() const {
  DirectoryOpener& opener = command_.New(DirectoryOpener(*this));
  opener.continues_archive_ = false;
  return opener;
}

Result<encryption::OptionalKey> DirectoryOpener::ReadKey() const {
  if (!key_) {
    FIRN_TRY_ASSIGN(key_, key_flag_.Read());
  }
  return key_;
}

Result<std::chrono::seconds> DirectoryOpener::ReadKeepChanges() const {
  return ParseLifetime("--keep-changes", *keep_changes_);
}

const DirectoryOpener& DirectoryOpener::ForCompaction(
    std::optional<Compression> compression) const {
  DirectoryOpener& opener = command_.New(DirectoryOpener(*this));
  opener.compression_ = compression;
  return opener;
}

Result<void> DirectoryOpener::AdoptForWriting(const std::string& directory,
                                              Environment& environment, Options& options) const {
  const Result<AdoptedOptions> found = AdoptOptions(environment.files, directory, options);
  const bool is_new = !found && found.error().code == ErrorCode::kNotFound;
  // The open itself reports a database that cannot be read.
  const AdoptedOptions adopted = found ? *found : AdoptedOptions{.options = options};
  options = adopted.options;
  environment.recorded_options = is_new ? EncodeRecordedOptions({}) : "";
  environment.empties_log = adopted.empties_log;
  options.compression = compression_.value_or(options.compression);
  if (keep_changes_ != nullptr && command_.Has("--keep-changes")) {
    FIRN_TRY_ASSIGN(options.keep_changes_for, ReadKeepChanges());
  }
  return {};
}

void DirectoryOpener::Warn(const std::string& text) const {
  std::fprintf(stderr, "firn %s: %s\n", command_.name().c_str(), EscapeMessage(text).c_str());
}

// The directory may be a copy or a past moment, which must not take the archive over unasked.
void DirectoryOpener::WarnIfArchived(const std::string& directory) const {
  if (const auto record = ReadLocalRecord(*PosixFileSystem(), directory); record && *record) {
    const std::uint64_t limit = ReadLocalLimit(directory);
    const std::string text =
        "the archive " + (*record)->url + " does not get these changes until a program opens " +
        directory + " with it" +
        (limit > 0 ? ", so the directory may exceed its local limit of " + text::RoundedSize(limit)
                   : "") +
        (continues_archive_ ? "; if this directory is its writer, pass "
                              "--archive to upload them at once"
                            : "");
    Warn(text);
  }
}

Result<DirectoryOpener::Archive> DirectoryOpener::FindArchive(const std::string& directory,
                                                              const Options& options) const {
  const std::shared_ptr<FileSystem> files = PosixFileSystem();
  FIRN_TRY_ASSIGN(const std::optional<LocalRecord> record, ReadLocalRecord(*files, directory));
  if (!record) {
    return Error{
        ErrorCode::kInvalidArgument,
        directory + ": has never been opened with an archive, so --archive does not apply"};
  }
  if (url_.empty()) {
    FIRN_TRY(CheckRecordedUrl(directory + ": has tables only in ", record->url));
    FIRN_TRY(options.read_only ? Result<void>() : CheckIsWriter(directory, *record));
  }
  FIRN_TRY_ASSIGN(const encryption::OptionalKey key, ReadKey());
  FIRN_TRY_ASSIGN(const auto plain, OpenObjectStore(url_.empty() ? record->url : url_));
  const std::shared_ptr<ObjectStore> store = encryption::WithKey(plain, key);
  if (!options.read_only && LocationOf(*store) != record->url) {
    return Error{ErrorCode::kInvalidArgument, directory + ": archives to " + record->url +
                                                  ", not to " + LocationOf(*store) +
                                                  ": to write, pass that as --archive"};
  }
  Archive archive{.setup = {.options = {.store = store, .local_bytes_max = LimitFor(*record)},
                            .retention_choice = RetentionChoice::kNone}};
  FIRN_TRY(CheckIsArchiveOf(*record, store, !options.read_only));
  if (options.read_only) {
    FIRN_TRY(CompleteSetup(archive.setup));
    archive.store = std::make_shared<ArchiveStore>(store);
    archive.tables = std::make_shared<ArchivedTables>(
        ArchivedTables::Setup{.files = files,
                              .directory = files->CanonicalPath(directory),
                              .scheduler = archive.setup.scheduler,
                              .store = archive.store,
                              .memory_budget_bytes = options.memory_budget_bytes,
                              .is_read_only = true});
    archive.setup.open_store = OpenerOfRecordedStores(directory, url_, key);
    FIRN_TRY(archive.AddRecorded(*record));
  }
  return archive;
}

Result<std::shared_ptr<Engine>> DirectoryOpener::OpenEngine(Environment environment,
                                                            const std::string& directory,
                                                            Options options) const {
  if (!options.read_only) {
    FIRN_TRY(AdoptForWriting(directory, environment, options));
  }
  options.callbacks.event = [this](const Event& event) {
    if (event.text.starts_with(kWarningPrefix)) {
      Warn(event.text);
    }
  };
  if (url_.empty() || !continues_archive_) {
    Result<std::shared_ptr<Engine>> engine = Engine::Open(environment, directory, options);
    if (engine && !options.read_only) {
      WarnIfArchived(directory);
    }
    if (!IsRefusedForColdTables(engine, directory)) {
      return engine;
    }
  }
  FIRN_TRY_ASSIGN(const Archive archive, FindArchive(directory, options));
  if (!options.read_only) {
    return OpenArchivedEngine(environment, directory, options, archive.setup);
  }
  environment.tier = archive.tables;
  return Engine::Open(std::move(environment), directory, options);
}

Result<Database> DirectoryOpener::Open(const std::string& directory, const Options& options) const {
  OptionValues values;
  values.options = options;
  const Environment environment = SystemEnvironment(values);
  FIRN_TRY_ASSIGN(auto engine, OpenEngine(environment, directory, values.options));
  return DatabaseOf(std::move(engine));
}

Result<std::shared_ptr<Engine>> DirectoryOpener::FollowOnce(const std::string& path,
                                                            const Options& options) const {
  const auto open = [&](std::shared_ptr<TableTier> tier, ColdTableFinder find_cold) {
    return OpenReader({.source = MakeDirectorySource(PosixFileSystem(), path, std::move(find_cold)),
                       .directory = path,
                       .tier = std::move(tier),
                       .recorded_options = ReadRecordedOptions(*PosixFileSystem(), path)},
                      MakeThreadScheduler(options.background_threads), options,
                      {.poll_interval = {}});
  };
  if (url_.empty()) {
    Result<std::shared_ptr<Engine>> engine = open(nullptr, nullptr);
    if (!IsRefusedForColdTables(engine, path)) {
      return engine;
    }
  }
  FIRN_TRY_ASSIGN(const Archive archive, FindArchive(path, options));
  return open(archive.tables, [archive](const TableName& name) { return archive.FindCold(name); });
}

// A reader holds the writer's unflushed writes, so it may need a budget as large as the writer's.
Result<std::shared_ptr<Engine>> DirectoryOpener::Follow(const std::string& directory,
                                                        Options options) const {
  constexpr std::size_t kBudgetMax = std::size_t{16} << 30;
  const std::string path = PosixFileSystem()->CanonicalPath(directory);
  options.read_only = true;
  Result<std::shared_ptr<Engine>> engine = FollowOnce(path, options);
  while (!engine && engine.error().code == ErrorCode::kNoSpace &&
         options.memory_budget_bytes < kBudgetMax) {
    options.memory_budget_bytes *= 4;
    engine = FollowOnce(path, options);
  }
  return engine;
}

Result<std::shared_ptr<Engine>> DirectoryOpener::OpenUnchanged(const std::string& directory) const {
  OptionValues values;
  values.options.create_if_missing = false;
  values.options.read_only = true;
  const Environment environment = SystemEnvironment(values);
  Result<std::shared_ptr<Engine>> engine = OpenEngine(environment, directory, values.options);
  if (engine || engine.error().code != ErrorCode::kBusy) {
    return engine;
  }
  return Follow(directory, {});
}

Result<std::shared_ptr<ObjectStore>> DirectoryOpener::OpenArchive(
    const std::string& directory) const {
  if (url_.empty()) {
    FIRN_TRY(ReadArchiveUrl(directory));
  }
  FIRN_TRY_ASSIGN(const Archive archive, FindArchive(directory, {.read_only = true}));
  return archive.setup.options.store;
}

Result<std::chrono::seconds> ReadChangeRetention(const std::string& directory) {
  FIRN_TRY_ASSIGN(const AdoptedOptions adopted, AdoptOptions(PosixFileSystem(), directory, {}));
  return adopted.options.keep_changes_for;
}

std::uint64_t ReadLocalLimit(const std::string& directory) {
  const auto record = ReadLocalRecord(*PosixFileSystem(), directory).value_or(std::nullopt);
  return record && record->local_bytes_max != kNeverReached ? record->local_bytes_max : 0;
}

Result<std::string> ReadArchiveUrl(const std::string& directory) {
  FIRN_TRY_ASSIGN(const std::optional<LocalRecord> record,
                  ReadLocalRecord(*PosixFileSystem(), directory));
  if (!record) {
    return Error{ErrorCode::kInvalidArgument,
                 directory + ": has never been opened with an archive"};
  }
  FIRN_TRY(CheckRecordedUrl(directory + ": archives to ", record->url));
  return record->url;
}

}  // namespace firn::cli
