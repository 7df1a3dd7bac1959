// SPDX-License-Identifier: Apache-2.0
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "archive/encryption/encrypted_stream.h"
#include "archive/format/encryption_mark.h"
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/archive/archive_location.h"
#include "cli/commands/restore_sources.h"
#include "cli/common/file_owner.h"
#include "cli/common/new_cluster.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/progress_line.h"
#include "cli/store/directory_opener.h"
#include "cli/store/plaintext_output.h"
#include "db/backup.h"
#include "db/database_handle.h"
#include "db/engine.h"
#include "db/option_values.h"
#include "env/posix_file_system.h"
#include "replica/backup/backup_reader.h"
#include "replica/backup/backup_source.h"
#include "replica/backup/restoration.h"
#include "server/process_limits.h"
#include "server/stop_signals.h"

namespace firn::cli {

namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20;

// Returns an invalid descriptor for standard input.
Result<posix::Descriptor> OpenBackup(const std::string& path) {
  if (path == "-") {
    if (::isatty(STDIN_FILENO) == 1) {
      return Error{ErrorCode::kInvalidArgument,
                   "standard input is a terminal: specify a file or use a pipe"};
    }
    return posix::Descriptor();
  }
  return posix::OpenDescriptor("open", path, O_RDONLY);
}

struct BackupInput {
  // Passes all input to `sink`, which feeds `reader`. A stop signal aborts it with kClosed, so that
  // partial output is removed as after any other failure.
  template <typename Sink>
  Result<void> CopyTo(Sink& sink, const BackupReader& reader) const {
    ProgressLine progress(stderr, request.shows_progress);
    const auto take = [&](std::string_view bytes) -> Result<void> {
      FIRN_TRY(sink.Take(bytes));
      if (reader.head()) {
        progress.Show(reader.file_bytes(), reader.head()->bytes);
      }
      return {};
    };
    if (!key) {
      return ReadAll(take);
    }
    const auto take_text = [&](const Result<std::string>& text) {
      return text ? take(*text) : Error{text.error().code, name + ": " + text.error().context};
    };
    encryption::StreamDecryptor decryptor(*key, object);
    FIRN_TRY(ReadAll([&](std::string_view bytes) { return take_text(decryptor.Update(bytes)); }));
    return take_text(decryptor.Finish());
  }

  Result<void> ReadAll(const std::function<Result<void>(std::string_view)>& take) const {
    while (true) {
      const Result<std::string> bytes = next();
      if (request.signals.HasReason()) {
        return Error{ErrorCode::kClosed, "interrupted; nothing was restored"};
      }
      FIRN_TRY(bytes);
      if (bytes->empty()) {
        return {};
      }
      FIRN_TRY(take(*bytes));
    }
  }

  const RestoreRequest& request;
  std::string name;
  std::function<Result<std::string>()> next;  // Returns no bytes at the end.
  encryption::OptionalKey key{};
  std::string object{};      // The name in a store, to which the encryption binds a backup.
  bool has_had_key = false;  // The source is plaintext, but its data has an archive key.
};

// "5.2 MiB of cluster 000000000000004d up to revision 655359"
std::string Describe(const BackupHead& head) {
  return text::RoundedSize(head.bytes) +
         (head.is_database ? " of a database" : " of cluster " + FormatId(head.cluster)) +
         " up to revision " + std::to_string(head.revision);
}

Result<void> CheckBackup(const BackupInput& input) {
  BackupReader::Visitor discard;
  BackupReader reader(input.name, discard);
  FIRN_TRY(input.CopyTo(reader, reader));
  FIRN_TRY(reader.End());
  std::printf("%s: whole, %s\n", input.name.c_str(), Describe(*reader.head()).c_str());
  return {};
}

Result<void> RestoreBackupTo(const BackupInput& input, const std::string& directory) {
  // An interrupted restore of a database has left its subdirectory. Restoration checks the rest.
  if (!PosixFileSystem()->List(JoinPath(directory, RestoreDirectory::kStagingName))) {
    FIRN_TRY(RequireTarget(directory, {PathKind::kUnfinishedNode}));
  }
  const std::string target = ResolvePath(directory).string();
  const auto owner = IntendedOwner(target);
  Restoration restoration(NewNodeSetup(target), input.name);
  FIRN_TRY(input.CopyTo(restoration, restoration.reader()));
  FIRN_TRY(restoration.reader().End());
  const BackupHead& head = *restoration.reader().head();
  std::optional<Identity> identity;
  if (head.is_database) {
    FIRN_TRY(RejectNodeDirectory(directory));
    FIRN_TRY(restoration.FinishDatabase());
  } else {
    FIRN_TRY_ASSIGN(identity, restoration.Finish());
  }
  if (input.key || input.has_had_key) {
    FIRN_TRY(WriteEncryptionMark(*PosixFileSystem(), target));
  }
  FIRN_TRY(TransferOwnership(target, owner));
  if (identity) {
    PrintNewCluster(directory, *identity, ", with " + Describe(head));
  } else {
    std::printf("%s: restored %s\n", directory.c_str(), Describe(head).c_str());
  }
  return {};
}

Result<void> CheckOrRestore(const BackupInput& input) {
  const std::string& directory = input.request.directory;
  return directory.empty() ? CheckBackup(input) : RestoreBackupTo(input, directory);
}

Result<void> RestoreStream(const RestoreRequest& request) {
  FIRN_TRY_ASSIGN(const posix::Descriptor file, OpenBackup(request.source));
  const std::string name = file.valid() ? request.source : "standard input";
  const int descriptor = file.valid() ? file.get() : STDIN_FILENO;
  std::vector<char> buffer(kReadBytes);
  bool is_first = true;
  const auto next = [&]() -> Result<std::string> {
    pollfd polled[] = {{.fd = descriptor, .events = POLLIN, .revents = 0},
                       {.fd = request.signals.descriptor(), .events = POLLIN, .revents = 0}};
    posix::RetryOnEintr([&] { return ::poll(polled, std::size(polled), -1); });
    if (request.signals.HasReason()) {
      return std::string();
    }
    const ssize_t count =
        posix::RetryOnEintr([&] { return ::read(descriptor, buffer.data(), buffer.size()); });
    if (count < 0) {
      return posix::SystemError("read", name, errno);
    }
    std::string bytes(buffer.data(), static_cast<std::size_t>(count));
    if (std::exchange(is_first, false) && !request.key && IsEtcdSnapshot(bytes)) {
      return Error{ErrorCode::kInvalidArgument,
                   name + " is an etcd snapshot, which cannot be streamed: save it to a file"};
    }
    return bytes;
  };
  return CheckOrRestore({request, name, next, request.key});
}

Result<void> RestoreStored(const RestoreRequest& request, const BackupPlace& place) {
  BackupDownload download(place);
  const auto next = [&]() -> Result<std::string> {
    Result<std::string> bytes = download.Next();
    if (!bytes && bytes.error().code == ErrorCode::kNotFound) {
      return Error{ErrorCode::kNotFound, place.Url() + ": holds neither a backup nor an archive"};
    }
    return bytes;
  };
  return CheckOrRestore({request, place.Url(), next, request.key, place.name});
}

// Reads it as `firn backup --data` does. Unlike Database::Restore, that verifies every block, and
// shares no file whose owner the restore might change.
Result<void> RestoreLibraryBackup(const RestoreRequest& request, const std::string& path) {
  if (!RejectNodeDirectory(path)) {
    return Error{ErrorCode::kInvalidArgument,
                 path +
                     " belongs to a node, and is no backup: run 'firn backup' on the running node, "
                     "or 'firn recover' on its data directory"};
  }
  if (request.key) {
    FIRN_TRY(request.strict.WarnOrStop(
        path + " is not encrypted, so the key does not authenticate it: omit --archive-key-file"));
  }
  server::RaiseDescriptorLimit();  // All tables are open at once.
  OptionValues values;
  values.options.create_if_missing = false;
  values.options.read_only = true;
  const Environment environment = SystemEnvironment(values);
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> engine,
                  Engine::Open(environment, path, values.options));
  FIRN_TRY_ASSIGN(const std::chrono::seconds retention, ReadChangeRetention(path));
  FIRN_TRY_ASSIGN(const auto source, BackupSource::BeginUnflushed(*engine, retention));
  return CheckOrRestore({.request = request,
                         .name = path,
                         .next = [&source] { return source->Next(); },
                         .has_had_key = DirectoryHasArchiveKey(path)});
}

// A backup that has lost its metadata looks like one that was never finished.
Result<void> RefuseNewerBackups(const std::string& folder, const std::string& chosen) {
  const std::string number = std::filesystem::path(chosen).filename().string();
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, PosixFileSystem()->List(folder));
  for (const std::string& name : names) {
    if (name.find_first_not_of("0123456789") == std::string::npos &&
        std::pair(name.size(), name) > std::pair(number.size(), number)) {
      return Error{ErrorCode::kInvalidArgument,
                   JoinPath(folder, name) +
                       " is newer, but unfinished or damaged: to confirm the older backup, name " +
                       chosen};
    }
  }
  return {};
}

Result<void> RestoreFromDirectory(const RestoreRequest& request, const std::string& path) {
  FIRN_TRY_ASSIGN(const PathKind kind, RecognizePath(path));
  if (kind == PathKind::kBackupFolder) {
    const Result<std::string> newest = FindNewestBackup(*PosixFileSystem(), path);
    if (!newest && newest.error().code == ErrorCode::kNotFound) {
      return Error{ErrorCode::kNotFound, path +
                                             ": holds checkpoints or unfinished backups: name the "
                                             "directory of the one to restore"};
    }
    FIRN_TRY(newest);
    FIRN_TRY(RefuseNewerBackups(path, *newest));
    std::fprintf(stderr, "firn restore: the newest complete backup is %s\n", newest->c_str());
    return RestoreLibraryBackup(request, *newest);
  }
  if (kind == PathKind::kDatabase) {
    return RestoreLibraryBackup(request, path);
  }
  return Error{ErrorCode::kInvalidArgument,
               path +
                   " is a directory; expected a backup file, an etcd snapshot or an archive, or a "
                   "backup or checkpoint of the library"};
}

// Whether the file is the first of several pieces, as at a file URL or in the copy of a bucket.
bool IsFirstBackupPiece(const std::string& path) {
  std::error_code ignored;
  const std::uintmax_t bytes = std::filesystem::file_size(path, ignored);
  return (bytes == BackupUpload::kPieceBytes || bytes == encryption::kStreamHeadBytes) &&
         std::filesystem::exists(path + ".000001", ignored);
}

}  // namespace

Result<void> RestoreBackup(const RestoreRequest& request) {
  const std::string& source = request.source;
  std::error_code ignored;
  if (source == "-") {
    return RestoreStream(request);
  }
  if (IsStoreUrl(source)) {
    FIRN_TRY_ASSIGN(const BackupPlace place, OpenBackupPlace(source));
    const std::string path = place.Url();
    return path.starts_with('/') && std::filesystem::is_directory(path, ignored)
               ? RestoreFromDirectory(request, path)
               : RestoreStored(request, place);
  }
  if (IsFirstBackupPiece(source)) {
    const std::filesystem::path path = ResolvePath(source);
    FIRN_TRY_ASSIGN(const auto store, OpenDirectoryStore(path.parent_path().string()));
    return RestoreStored(request, {store, path.filename().string()});
  }
  return std::filesystem::is_directory(source, ignored) ? RestoreFromDirectory(request, source)
                                                        : RestoreStream(request);
}

}  // namespace firn::cli
