// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/load_input.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/transfer/file_reader.h"
#include "cli/transfer/json_text.h"
#include "cli/transfer/row_numberer.h"
#include "db/directory/free_space.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"

namespace firn::cli {
namespace {

// What the rest of a file will take in the sort. Its size is a poor estimate, because it may be
// compressed, and a row of CSV grows several times as JSON. So its rows so far stand for the rest.
std::uint64_t UnreadBytes(std::uint64_t file_bytes, std::uint64_t read_bytes,
                          std::uint64_t sorted_bytes) {
  constexpr std::uint64_t kSampleBytesMin = 1 << 20;
  if (sorted_bytes < kSampleBytesMin || read_bytes >= file_bytes) {
    return 0;
  }
  const double growth = static_cast<double>(sorted_bytes) / static_cast<double>(read_bytes);
  return static_cast<std::uint64_t>(growth * static_cast<double>(file_bytes - read_bytes));
}

}  // namespace

Result<void> LoadInput::Stage(transfer::InputOptions options, transfer::StagedLoad& staged) {
  FIRN_TRY(MeasureFiles());
  options.warn = [this](const std::string& text) { return WarnOrStop(text); };
  WarnIfShortOfRoom(options, {}, all_bytes_);
  if (!flags_.bad_rows_path.empty() && !flags_.is_dry_run) {
    FIRN_TRY_ASSIGN(CommandOutput file,
                    CommandOutput::Open(flags_.bad_rows_path, {.may_replace = flags_.may_replace}));
    bad_file_.emplace(std::move(file));
  }
  if (!flags_.bad_rows_path.empty()) {
    options.set_aside = [this](const transfer::BadRow& row) { return SetAside(row); };
  }
  transfer::RowNumberer numberer(options, staged);
  for (const std::string& path : flags_.paths) {
    FIRN_TRY(ReadFile(path, options, numberer, staged));
  }
  FIRN_TRY(staged.Finish());
  if (bad_rows_ > 0 && staged.keys() + staged.expired_rows() == 0) {
    return transfer::BadInput("every row is bad, starting with " + first_cause_);
  }
  return bad_file_ ? bad_file_->Append(unwritten_) : Result<void>();
}

Result<void> LoadInput::WarnOrStop(const std::string& text) {
  progress_.Clear();
  return flags_.strict->WarnOrStop(text, context_.streams.err);
}

// Also finds a missing file before the others are read.
Result<void> LoadInput::MeasureFiles() {
  struct stat replaced{};
  const bool replaces = ::stat(flags_.bad_rows_path.c_str(), &replaced) == 0;
  bool has_size = true;
  for (const std::string& path : flags_.paths) {
    struct stat status{};
    if (path == "-") {
      ::fstat(::fileno(context_.streams.in), &status);
    } else if (::stat(path.c_str(), &status) != 0) {
      return posix::SystemError("open", path, errno);
    }
    if (replaces && S_ISREG(status.st_mode) && status.st_dev == replaced.st_dev &&
        status.st_ino == replaced.st_ino) {
      return transfer::BadInput("--bad-rows would overwrite the input " + path +
                                ": choose another file");
    }
    has_size = has_size && S_ISREG(status.st_mode);
    all_bytes_ = has_size ? all_bytes_ + static_cast<std::uint64_t>(status.st_size) : 0;
  }
  return {};
}

// Warns at most once. Even --strict goes on, because `unread_bytes` can be far too high.
void LoadInput::WarnIfShortOfRoom(const transfer::InputOptions& options, transfer::SortSize sorted,
                                  std::uint64_t unread_bytes) {
  if (has_warned_of_room_ || sorted.bytes + unread_bytes <= options.memory_bytes) {
    return;
  }
  const Result<void> room =
      RequireFreeSpace(*PosixFileSystem(), options.temp_directory,
                       {.subject = sorted.bytes == 0 ? "sorting the input probably"
                                                     : "sorting the rest of the input probably",
                        .bytes = sorted.unwritten_bytes + unread_bytes,
                        .advice = "choose another disk with --temp-dir"});
  if (!room) {
    has_warned_of_room_ = true;
    progress_.Clear();
    context_.Warn("warning: " + room.error().context);
  }
}

Result<void> LoadInput::ReadFile(const std::string& path, transfer::InputOptions options,
                                 transfer::RecordSink& sink, const transfer::StagedLoad& staged) {
  constexpr std::uint64_t kQuietBytes = 1 << 20;
  const bool is_standard = path == "-";
  const std::string name = is_standard ? "standard input" : path;
  posix::Descriptor opened;
  if (!is_standard) {
    FIRN_TRY_ASSIGN(opened, posix::OpenDescriptor("open", name, O_RDONLY));
  }
  const int file = is_standard ? ::fileno(context_.streams.in) : opened.get();
  struct stat status{};
  const bool has_size = ::fstat(file, &status) == 0 && S_ISREG(status.st_mode);
  const std::uint64_t file_bytes = has_size ? static_cast<std::uint64_t>(status.st_size) : 0;
  const std::uint64_t read_before = read_bytes_;
  const std::uint64_t sorted_before = staged.size().bytes;
  const auto read = [&](std::span<char> out) -> Result<std::size_t> {
    // Between two reads, few bytes wait to be parsed.
    WarnIfShortOfRoom(
        options, staged.size(),
        UnreadBytes(file_bytes, read_bytes_ - read_before, staged.size().bytes - sorted_before));
    const ssize_t count = posix::RetryOnEintr([&] { return ::read(file, out.data(), out.size()); });
    if (count < 0) {
      return posix::SystemError("read", name, errno);
    }
    read_bytes_ += static_cast<std::uint64_t>(count);
    if (read_bytes_ >= kQuietBytes) {
      progress_.ShowStep("reading", read_bytes_, all_bytes_, text::RoundedSize(read_bytes_));
    }
    return static_cast<std::size_t>(count);
  };
  options.is_stream = ::lseek(file, 0, SEEK_CUR) < 0;
  const std::string format =
      flags_.format.empty() ? transfer::FormatNameOfPath(path) : flags_.format;
  options.format = transfer::FormatNamed(format);
  options.is_json_lines = format == "jsonl" || format == "ndjson";
  return transfer::ReadRecords(name, read, options, sink);
}

Result<void> LoadInput::SetAside(const transfer::BadRow& row) {
  constexpr std::size_t kWrittenBytes = std::size_t{256} << 10;
  if (++bad_rows_ == 1) {
    first_cause_ = row.origin.Describe() + ": " + std::string(row.cause);
  }
  if (flags_.is_dry_run) {
    constexpr std::uint64_t kShownRows = 10;
    if (bad_rows_ <= kShownRows) {
      progress_.Clear();
      context_.Warn("bad row: " + row.origin.Describe() + ": " + std::string(row.cause));
    }
    return {};
  }
  transfer::AppendBytesField(unwritten_ += '{', "file", row.origin.file);
  unwritten_ += "\"line\":" + std::to_string(row.origin.line) + ",";
  unwritten_ += row.origin.item == 0 ? "" : "\"item\":" + std::to_string(row.origin.item) + ",";
  transfer::AppendBytesField(unwritten_, "cause", row.cause);
  transfer::AppendBytesField(unwritten_, "text", row.text);
  unwritten_.back() = '}';
  unwritten_ += '\n';
  return unwritten_.size() < kWrittenBytes ? Result<void>()
                                           : bad_file_->Append(std::exchange(unwritten_, ""));
}

}  // namespace firn::cli
