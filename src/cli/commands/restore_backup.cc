// SPDX-License-Identifier: Apache-2.0
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "archive/encryption/encrypted_stream.h"
#include "archive/encryption_mark.h"
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/archive/archive_location.h"
#include "cli/commands/restore_archive.h"
#include "cli/commands/restore_sources.h"
#include "cli/common/file_owner.h"
#include "cli/common/new_cluster.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/progress_line.h"
#include "env/posix_file_system.h"
#include "replica/backup/backup_reader.h"
#include "replica/backup/restoration.h"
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
  FIRN_TRY_ASSIGN(posix::Descriptor file, posix::OpenDescriptor("open", path, O_RDONLY));
  struct stat status{};
  if (::fstat(file.get(), &status) == 0 && S_ISDIR(status.st_mode)) {
    return Error{ErrorCode::kInvalidArgument,
                 path + " is a directory; expected a backup file, an etcd snapshot or an archive"};
  }
  return file;
}

struct BackupInput {
  // Passes all input to `sink`, which feeds `reader`. A stop signal aborts it with kClosed, so that
  // partial output is removed as after any other failure.
  template <typename Sink>
  Result<void> CopyTo(Sink& sink, const BackupReader& reader) const {
    ProgressLine progress(stderr, show_progress);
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
    encryption::StreamDecryptor decryptor(*key, stored ? stored->name : "");
    FIRN_TRY(ReadAll([&](std::string_view bytes) { return take_text(decryptor.Update(bytes)); }));
    return take_text(decryptor.Finish());
  }

  Result<void> ReadAll(const std::function<Result<void>(std::string_view)>& take) const {
    if (stored) {
      return CopyStoredBackup(*stored, signals, take);
    }
    std::vector<char> buffer(kReadBytes);
    for (bool is_first = true;; is_first = false) {
      pollfd polled[] = {{.fd = descriptor, .events = POLLIN, .revents = 0},
                         {.fd = signals.descriptor(), .events = POLLIN, .revents = 0}};
      posix::RetryOnEintr([&] { return ::poll(polled, std::size(polled), -1); });
      if (signals.HasReason()) {
        return Error{ErrorCode::kClosed, "interrupted; nothing was restored"};
      }
      const ssize_t count =
          posix::RetryOnEintr([&] { return ::read(descriptor, buffer.data(), buffer.size()); });
      if (count <= 0) {
        return count == 0 ? Result<void>() : posix::SystemError("read", name, errno);
      }
      const std::string_view bytes(buffer.data(), static_cast<std::size_t>(count));
      if (is_first && !key && IsEtcdSnapshot(bytes)) {
        return Error{ErrorCode::kInvalidArgument,
                     name + " is an etcd snapshot, which cannot be streamed: save it to a file"};
      }
      FIRN_TRY(take(bytes));
    }
  }

  std::string name;
  int descriptor;
  const server::StopSignals& signals;
  bool show_progress;
  const encryption::OptionalKey& key;
  std::optional<BackupPlace> stored{};  // Replaces the descriptor.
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
  if (input.key) {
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

}  // namespace

Result<void> RestoreBackup(const RestoreRequest& request) {
  if (IsStoreUrl(request.source)) {
    FIRN_TRY_ASSIGN(const BackupPlace place, OpenBackupPlace(request.source));
    const BackupInput input{place.Url(), -1,   request.signals, request.shows_progress,
                            request.key, place};
    return request.directory.empty() ? CheckBackup(input)
                                     : RestoreBackupTo(input, request.directory);
  }
  FIRN_TRY_ASSIGN(const posix::Descriptor file, OpenBackup(request.source));
  const BackupInput input{.name = file.valid() ? request.source : "standard input",
                          .descriptor = file.valid() ? file.get() : STDIN_FILENO,
                          .signals = request.signals,
                          .show_progress = request.shows_progress,
                          .key = request.key};
  return request.directory.empty() ? CheckBackup(input) : RestoreBackupTo(input, request.directory);
}

}  // namespace firn::cli
