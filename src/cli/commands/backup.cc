// SPDX-License-Identifier: Apache-2.0
//
// `firn backup` saves a backup of a cluster or a database, verifying it on the way.
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "archive/encryption/encrypted_stream.h"
#include "archive/s3/settings.h"
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/archive/archive_location.h"
#include "cli/archive/key_flag.h"
#include "cli/commands/commands.h"
#include "cli/common/command_output.h"
#include "cli/common/path_kind.h"
#include "cli/common/progress_line.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "cli/store/plaintext_output.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_reader.h"
#include "replica/backup/backup_source.h"
#include "server/process_limits.h"

namespace firn::cli {

namespace {

// Encrypts what it passes to the output, if there is a key.
template <typename Output>
class EncryptedOutput {
 public:
  explicit EncryptedOutput(Output& output) : output_(output) {}

  Result<void> Begin(const encryption::OptionalKey& key, std::string_view object) {
    if (key) {
      FIRN_TRY_ASSIGN(encryptor_, encryption::StreamEncryptor::Create(*key, object));
      if constexpr (std::is_same_v<Output, BackupUpload>) {
        FIRN_TRY(Append(""));  // Writes the head.
        FIRN_TRY(output_.EndPiece());
      }
    }
    return {};
  }
  Result<void> RequireRoom(std::uint64_t bytes) const {
    if constexpr (std::is_same_v<Output, CommandOutput>) {
      return output_.RequireRoom("the backup", bytes);
    }
    return {};
  }
  Result<void> Append(std::string_view bytes) {
    return encryptor_ ? AppendSealed(encryptor_->Update(bytes)) : output_.Append(bytes);
  }
  Result<void> Finish() {
    if (encryptor_) {
      FIRN_TRY(AppendSealed(encryptor_->Finish()));
    }
    return output_.Finish();
  }
  bool encrypts() const { return encryptor_.has_value(); }

 private:
  Result<void> AppendSealed(const Result<std::string>& sealed) {
    FIRN_TRY(sealed);
    return sealed->empty() ? Result<void>() : output_.Append(*sealed);
  }

  Output& output_;
  std::optional<encryption::StreamEncryptor> encryptor_;
};

struct BackupChunks {
  // Returns the next bytes of a backup, or nullopt after the last.
  std::function<Reply<std::optional<std::string>>()> next;
  // Whether the source has an archive key. Only the answer after the last bytes is certain, because
  // members may differ.
  std::function<Reply<bool>(bool is_complete)> has_archive_key;
};

BackupChunks ChunksOfCluster(const ClientContext& context) {
  const std::shared_ptr<client::BackupStream> stream(  // It cannot be moved.
      new client::BackupStream(context.client->Backup(context.options)));
  const auto has_key = [&context, stream](bool is_complete) {
    return is_complete ? Reply<bool>(stream->has_archive_key()) : NodeHasArchiveKey(context);
  };
  return {[stream] { return stream->Next(); }, has_key};
}

// The open tables stay readable after a writer has deleted them, which takes a descriptor each.
Result<BackupChunks> ChunksOfDirectory(const StoreFlags& flags) {
  if (!RejectNodeDirectory(flags.directory)) {
    return Error{ErrorCode::kInvalidArgument,
                 flags.directory +
                     " belongs to a node, whose store lacks the newest writes: back "
                     "up the running node with --endpoints"};
  }
  FIRN_TRY(RequireSource(flags.directory, PathKind::kDatabase));
  server::RaiseDescriptorLimit();
  FIRN_TRY_ASSIGN(const std::shared_ptr<Engine> engine,
                  flags.opener->OpenUnchanged(flags.directory));
  FIRN_TRY_ASSIGN(const std::chrono::seconds retention, ReadChangeRetention(flags.directory));
  FIRN_TRY_ASSIGN(std::shared_ptr<BackupSource> source,
                  BackupSource::BeginUnflushed(*engine, retention));
  const auto next = [open = std::pair(engine, source)]() -> Reply<std::optional<std::string>> {
    FIRN_TRY_ASSIGN(std::string bytes, AsReply(open.second->Next()));
    return bytes.empty() ? std::nullopt : std::optional(std::move(bytes));
  };
  return BackupChunks{
      next, [&flags](bool) -> Reply<bool> { return DirectoryHasArchiveKey(flags.directory); }};
}

Reply<Done> RequireNoArchiveKey(const BackupChunks& chunks, bool is_complete) {
  FIRN_TRY_ASSIGN(const bool has_key, chunks.has_archive_key(is_complete));
  if (has_key) {
    return client::Failure{client::FailureKind::kRefused,
                           "the data has an archive key, so its backup needs a key too: pass "
                           "--archive-key-file, or --plaintext for an unencrypted backup"};
  }
  return Done{};
}

struct BackupFlags {
  bool is_plaintext = false;
  bool shows_progress = false;
};

// The usual name and advice for this kind of failure speak of a scan.
int ReportEndedBackup(const ClientContext& context, const client::Failure& failure) {
  context.Warn(failure.context);
  context.Warn("no backup was made; run the command again");
  return kOtherFailure;
}

// Streams a backup to a file, a pipe or an upload. `reader` verifies it.
template <typename Output>
Outcome CopyBackup(const ClientContext& context, const DirectoryCommand& command, Output& output,
                   BackupReader& reader, BackupFlags flags) {
  ProgressLine progress(context.streams.err, flags.shows_progress);
  const bool needs_consent = !output.encrypts() && !flags.is_plaintext;
  FIRN_TRY_ASSIGN(const BackupChunks chunks, command.has_directory()
                                                 ? AsReply(ChunksOfDirectory(command.store_flags()))
                                                 : ChunksOfCluster(context));
  bool is_first = true;
  while (true) {
    Reply<std::optional<std::string>> next = chunks.next();
    if (!next && next.error().kind == client::FailureKind::kScanExpired) {
      progress.Clear();
      return ReportEndedBackup(context, next.error());
    }
    FIRN_TRY_ASSIGN(const std::optional<std::string> chunk, std::move(next));
    if (!chunk) {
      break;
    }
    if (std::exchange(is_first, false) && needs_consent) {
      FIRN_TRY(RequireNoArchiveKey(chunks, /*is_complete=*/false));
    }
    const bool had_head = reader.head().has_value();
    FIRN_TRY(reader.Take(*chunk));
    if (!had_head && reader.head()) {
      FIRN_TRY(output.RequireRoom(reader.head()->bytes));
    }
    progress.Show(reader.file_bytes(), reader.head() ? reader.head()->bytes : 0);
    FIRN_TRY(output.Append(*chunk));
  }
  FIRN_TRY(reader.End());
  if (needs_consent) {
    FIRN_TRY(RequireNoArchiveKey(chunks, /*is_complete=*/true));
  }
  FIRN_TRY(output.Finish());
  return kOk;
}

std::string BackupSummary(const ClientContext& context, const std::string& name,
                          const BackupReader& reader, bool is_encrypted) {
  const std::uint64_t bytes =
      is_encrypted ? encryption::kStreamHeadBytes + encryption::SealedBytes(reader.offset())
                   : reader.offset();
  const BackupHead& head = *reader.head();
  const std::string saved =
      name + ": " + text::RoundedSize(bytes) + (is_encrypted ? ", encrypted" : "");
  const std::string up_to = " up to revision " + std::to_string(head.revision) + "\n";
  if (head.is_database) {
    return context.FormatResult(
        {{"file", name}, {"size_bytes", bytes}, {"revision", head.revision}},
        saved + ", database" + up_to);
  }
  const std::string cluster = ClusterName(head.cluster);
  return context.FormatResult({{"file", name},
                               {"size_bytes", bytes},
                               {"cluster_id", cluster},
                               {"index", head.index},
                               {"term", head.term},
                               {"revision", head.revision}},
                              saved + ", cluster " + cluster + up_to);
}

constexpr const char* kBackupHelp =
    R"(  firn backup monday.firn
  firn backup - --node 10.0.0.2:7101 | zstd > monday.firn.zst
  firn backup s3://bucket/backups/monday.firn
  firn backup monday.firn --data /var/lib/app
  firn restore monday.firn --data /var/lib/firn

The backup contains every write acknowledged before it starts. The file is
renamed into place once it is complete and synced. If the data has an archive key, the command needs
--archive-key-file or --plaintext.

The backup of a directory needs memory for up to twice the unflushed writes. If the application runs
without a WAL, the backup has only the flushed writes. The backup of a cluster aborts if the program
that reads it stalls for ten minutes. On NFS, a killed backup leaves a .part file behind.

In a bucket, an object is never replaced, even with --force. A backup called NAME that is encrypted
or exceeds 32 MiB becomes the objects NAME, NAME.000001 and so on, which cat joins into a backup
file. NAME is written last. If NAME is missing and NAME.rotating exists, repeat the interrupted
rotation of the encryption key. If both are missing, the backup is incomplete, and you can delete
its numbered objects. Use only letters, digits, '-', '_' and '.' in NAME.
)";

}  // namespace

void AddBackupCommand(const ClientRoot& root) {
  const DirectoryCommand command(root, "backup", "Save an online backup of a cluster or a database",
                                 kBackupHelp, StoreAccess::kRead);
  command.AllowWithoutData(KeyFlag::kName);
  command.argument("--timeout")
      .Help("Seconds to wait for each response [120 once the transfer has started]");
  const auto& path = command.Required("FILE", "Output file or URL, or - for standard output");
  const bool& force = command.Flag("--force", "Overwrite an existing file");
  const bool& is_plaintext =
      command.Flag("--plaintext", "Do not encrypt, even if the data has an archive key");
  const bool& progress = command.Flag("--progress", "Show progress even without a terminal");
  command.Run([&, command](const ClientContext& context) -> Outcome {
    BackupReader::Visitor discard;
    BackupReader reader("the backup", discard);
    encryption::OptionalKey key;
    if (!is_plaintext) {
      FIRN_TRY_ASSIGN(key, command.store_flags().opener->ReadKey());
      if (!key && std::getenv("FIRN_ARCHIVE_KEY_FILE") != nullptr) {  // As from a script's typo.
        return Error{ErrorCode::kInvalidArgument,
                     "FIRN_ARCHIVE_KEY_FILE is empty: name the key's file, or pass --plaintext"};
      }
    }
    const auto download = [&](auto& output, std::string_view object) -> Outcome {
      EncryptedOutput encrypted(output);
      FIRN_TRY(encrypted.Begin(key, object));
      return CopyBackup(context, command, encrypted, reader,
                        {.is_plaintext = is_plaintext, .shows_progress = progress});
    };
    if (IsStoreUrl(path)) {
      FIRN_TRY_ASSIGN(const BackupPlace place, OpenBackupPlace(path));
      if (const auto warning = s3::PlainHttpWarning(path, s3::ProcessEnvironment())) {
        context.Warn(*warning);
      }
      BackupUpload upload(place);
      FIRN_TRY(upload.Begin());
      const int exit_code = context.Report(download(upload, place.name));
      if (exit_code == kOk) {
        context.Print(BackupSummary(context, place.Url(), reader, key.has_value()));
      }
      return exit_code;
    }
    const OutputOptions options{.may_replace = force,
                                .is_binary = true,
                                .out = context.streams.out,
                                .err = context.streams.err};
    FIRN_TRY_ASSIGN(CommandOutput output, CommandOutput::Open(path, options));
    const int exit_code = context.Report(download(output, ""));
    if (exit_code == kOk) {
      output.PrintSummary(BackupSummary(context, path, reader, key.has_value()));
    } else if (output.is_truncated()) {
      context.Warn("the output is truncated, and 'firn restore' will reject it");
    }
    return exit_code;
  });
}

}  // namespace firn::cli
