// SPDX-License-Identifier: Apache-2.0
//
// `firn backup` streams a node's backup to a file or standard output, verifying it on the fly.
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>

#include "base/check.h"
#include "cli/atomic_file.h"
#include "cli/client_verbs.h"
#include "cli/output.h"
#include "replica/backup/backup_format.h"

namespace firn::cli {
namespace {

bool IsStandardOutput(const BackupArguments& arguments) { return arguments.file == "-"; }

class Output {
 public:
  static Result<Output> Open(const BackupArguments& arguments, std::FILE* standard) {
    if (IsStandardOutput(arguments)) {
      if (::isatty(::fileno(standard)) == 1) {
        return Error{ErrorCode::kInvalidArgument,
                     "standard output is a terminal: name a file, or write to a pipe"};
      }
      return Output(standard, std::nullopt);
    }
    FIRN_TRY_ASSIGN(AtomicFile file, AtomicFile::Begin(arguments.file, arguments.may_replace));
    return Output(standard, std::move(file));
  }

  Result<void> Append(std::string_view bytes) {
    if (file_) {
      return file_->Append(bytes);
    }
    return std::fwrite(bytes.data(), 1, bytes.size(), standard_) == bytes.size() ? Result<void>()
                                                                                 : CannotWrite();
  }
  Result<void> Finish() {
    if (file_) {
      return file_->Finish();
    }
    return std::fflush(standard_) == 0 ? Result<void>() : CannotWrite();
  }

 private:
  Output(std::FILE* standard, std::optional<AtomicFile> file)
      : standard_(standard), file_(std::move(file)) {}

  static Error CannotWrite() {
    return {ErrorCode::kIo, std::string("write standard output: ") + std::strerror(errno)};
  }

  std::FILE* standard_;
  std::optional<AtomicFile> file_;
};

void SayDone(const Dialogue& dialogue, const std::string& file, const BackupReader& reader) {
  const BackupHead& head = *reader.head();
  const std::string cluster = ClusterName(head.cluster);
  dialogue.Say(dialogue.is_json ? JsonLine({{"file", file},
                                            {"size_bytes", reader.offset()},
                                            {"cluster_id", cluster},
                                            {"index", head.index},
                                            {"term", head.term},
                                            {"revision", head.revision}})
                                : file + ": " + Bytes(reader.offset()) + ", cluster " + cluster +
                                      " up to revision " + std::to_string(head.revision) + "\n");
}

}  // namespace

int Backup(const Dialogue& dialogue, const BackupArguments& arguments) {
  KeepNewFilesPrivate();
  Result<Output> output = Output::Open(arguments, dialogue.streams.out);
  if (!output) {
    return dialogue.Fail(output.error());
  }
  client::CallOptions options = dialogue.options;
  options.timeout = arguments.timeout;
  client::BackupStream backup = dialogue.client.Backup(options);
  BackupReader::Visitor nobody;
  BackupReader reader("the backup", nobody);
  ProgressLine progress(dialogue.streams.err, arguments.shows_progress);
  const auto fail = [&](const auto& problem) {
    progress.End();
    const int exit_code = dialogue.Fail(problem);
    if (IsStandardOutput(arguments) && reader.offset() > 0) {
      std::fputs("firn backup: what was written is cut, and 'firn restore' refuses it\n",
                 dialogue.streams.err);
    }
    return exit_code;
  };
  const auto pass = [&](const std::optional<std::string>& part) -> Result<void> {
    if (!part) {
      FIRN_TRY(reader.End());
      return output->Finish();
    }
    FIRN_TRY(reader.Take(*part));
    progress.Show(reader.file_bytes(), reader.head() ? reader.head()->bytes : 0);
    return output->Append(*part);
  };
  for (bool has_more = true; has_more;) {
    const client::Reply<std::optional<std::string>> part = backup.Next();
    if (!part) {
      return fail(part.error());
    }
    if (const Result<void> passed = pass(*part); !passed) {
      return fail(passed.error());
    }
    has_more = part->has_value();
  }
  progress.End();
  if (!IsStandardOutput(arguments)) {
    SayDone(dialogue, arguments.file, reader);
  }
  return kDone;
}

}  // namespace firn::cli
