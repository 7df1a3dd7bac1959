// SPDX-License-Identifier: Apache-2.0
#include "cli/import/import_job.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>

#include "base/check.h"
#include "base/clock.h"
#include "base/text/byte_size.h"
#include "cli/common/paths.h"
#include "cli/common/progress_ticker.h"
#include "env/posix_file_system.h"
#include "firn/limits.h"
#include "format/keyspace.h"

namespace firn::cli {
namespace {

constexpr std::size_t kKeyspaceKeyBytesMax = kKeyBytesMax - kKeyspacePrefixBytes;
static_assert(kKeyBytesMax == 65'536 && kKeyspaceKeyBytesMax == 65'524 &&
                  kValueBytesMax == std::size_t{64} << 20,
              "the messages name the limits");

// Returns "" if Firn can hold the entry.
std::string_view WhyUnfit(const SourceEntry& entry, const SourceFamily& family) {
  if (entry.key.size() > (family.keyspace ? kKeyspaceKeyBytesMax : kKeyBytesMax)) {
    return "the key exceeds Firn's limit of 65,536 bytes, or 65,524 in a keyspace";
  }
  if (entry.value.size() > kValueBytesMax) {
    return "the value exceeds Firn's limit of 64 MiB";
  }
  return !family.keyspace && IsKeyspaceKey(entry.key)
             ? "the key begins with the bytes that Firn reserves for keyspaces"
             : "";
}

std::uint64_t BytesOfDataFiles(const std::string& directory) {
  std::uint64_t sum = 0;
  for (const std::string& name :
       PosixFileSystem()->List(directory).value_or(std::vector<std::string>())) {
    if (std::ranges::any_of(std::array{".sst", ".ldb", ".blob", ".log"},
                            [&](const char* suffix) { return name.ends_with(suffix); })) {
      std::error_code error;
      const std::uintmax_t bytes = std::filesystem::file_size(JoinPath(directory, name), error);
      sum += error ? 0 : bytes;
    }
  }
  return sum;
}

}  // namespace

const ImportFlags& ImportFlags::AddTo(const Command& command) {
  auto& flags = command.New(ImportFlags{.command = command.name(), .strict = StrictFlag(command)});
  command.Bind("--skip-unfit", flags.skips_unfit, "Leave out and list keys beyond Firn's limits");
  command.Bind("--no-space-check", flags.ignores_space, "Do not warn if the disk seems too small");
  command.Bind("--incomplete-log", flags.accepts_incomplete_log,
               "Import even if a write-ahead log is missing or torn");
  return flags;
}

Result<void> ImportFlags::CheckComplete(const SourceLogs& logs) const {
  if (logs.gap.empty() || accepts_incomplete_log) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               logs.gap + ". Import a complete copy, or add --incomplete-log to copy what is left"};
}

void ImportFlags::Warn(const std::string& text) const {
  std::fprintf(stderr, "firn %s: %s\n", command.c_str(), EscapeMessage(text).c_str());
}

Result<void> ImportJob::Check(const std::string& from, const std::string& to) {
  for (std::size_t family = 0; family < families_.size(); ++family) {
    const ProgressTicker ticker(stderr, false, "checking");
    FIRN_TRY(CheckFamily(family));
  }
  for (const auto& [cause, loss] : losses_) {
    flags_.Warn(loss.first_place + ": " + std::string(cause) +
                (loss.is_unfit ? "; --skip-unfit leaves such keys out" : "") +
                (loss.keys > 1 ? " (" + std::to_string(loss.keys) + " keys in all)" : ""));
  }
  if (!losses_.empty()) {
    return Error{ErrorCode::kInvalidArgument, "a copy would lose data, so nothing was written"};
  }
  if (!flags_.ignores_space) {
    WarnIfShortOfSpace(from, to);
  }
  return {};
}

Result<void> ImportJob::CheckFamily(std::size_t family) {
  const SourceFamily& target = families_[family];
  if (target.keyspace &&
      (target.keyspace->empty() || target.keyspace->size() > kKeyspaceKeyBytesMax)) {
    return Error{ErrorCode::kUnsupported,
                 target.label + ": the name of a keyspace must have 1 to 65,524 bytes"};
  }
  const auto count = [&](std::string_view cause, const SourceEntry& entry, bool is_unfit) {
    Loss& loss = losses_[cause];
    if (loss.keys++ == 0) {
      loss.first_place = PlaceOf(family, entry.key);
      loss.is_unfit = is_unfit;
    }
  };
  return source_.ForEach(family, [&](const SourceEntry& entry) -> Result<void> {
    if (!entry.loss.empty()) {
      count(entry.loss, entry, false);
    }
    if (const std::string_view unfit = WhyUnfit(entry, target); unfit.empty()) {
      bytes_ += entry.key.size() + entry.value.size();
    } else if (!flags_.skips_unfit) {
      count(unfit, entry, true);
    }
    return {};
  });
}

// The files show how well the data compresses, but may also hold many deleted values.
void ImportJob::WarnIfShortOfSpace(const std::string& from, const std::string& to) const {
  std::filesystem::path place = ResolvePath(to);
  for (std::error_code error;
       !std::filesystem::exists(place, error) && place.has_relative_path();) {
    place = place.parent_path();
  }
  const std::uint64_t needed = std::min(bytes_, BytesOfDataFiles(from));
  const std::uint64_t free = PosixFileSystem()->FreeBytes(place.string()).value_or(needed);
  if (free >= needed) {
    return;
  }
  flags_.Warn("warning: the copy needs about " + text::RoundedSize(needed) + ", and " +
              place.string() + " has " + text::RoundedSize(free) +
              " free: choose another disk with --to, or add --no-space-check if the data "
              "compresses better than in its source");
}

Result<void> ImportJob::Fill(Database& database) {
  const ProgressTicker ticker(stderr, false, "copying",
                              [this] { return WorkDone{.done = copied_bytes_, .all = bytes_}; });
  for (std::size_t family = 0; family < families_.size(); ++family) {
    if (const std::optional<std::string>& name = families_[family].keyspace) {
      FIRN_TRY_ASSIGN(Database keyspace, database.Keyspace(*name));
      FIRN_TRY(CopyFamily(family, keyspace));
    } else {
      FIRN_TRY(CopyFamily(family, database));
    }
  }
  return database.Close();
}

Result<void> ImportJob::CopyFamily(std::size_t family, Database& target) {
  FIRN_TRY_ASSIGN(BulkLoad load, target.BeginBulkLoad());
  const std::chrono::milliseconds now = MonotonicClock().UnixNow();
  std::uint64_t copied = 0;
  std::uint64_t expired = 0;
  FIRN_TRY(source_.ForEach(family, [&](const SourceEntry& entry) -> Result<void> {
    if (const std::string_view unfit = WhyUnfit(entry, families_[family]); !unfit.empty()) {
      flags_.Warn("left out " + PlaceOf(family, entry.key) + ": " + std::string(unfit));
      return {};
    }
    if (entry.expires && entry.expires->time_since_epoch() <= now) {
      ++expired;
      return {};
    }
    ++copied;
    copied_bytes_ += entry.key.size() + entry.value.size();
    const Result<void> put = entry.expires ? load.Put(entry.key, entry.value, *entry.expires)
                                           : load.Put(entry.key, entry.value);
    return put ? put
               : Error{put.error().code, PlaceOf(family, entry.key) + ": " + put.error().context};
  }));
  FIRN_TRY(load.Finish());
  const std::string& label = families_[family].label;
  if (expired > 0) {
    flags_.Warn(label + ": left out " + std::to_string(expired) +
                (expired == 1 ? " key that has" : " keys that have") + " expired");
  }
  keys_ += copied;
  report_ += label.empty() ? "" : label + ": " + std::to_string(copied) + " keys\n";
  return {};
}

std::string ImportJob::PlaceOf(std::size_t family, std::string_view key) const {
  const std::string& label = families_[family].label;
  return label + (label.empty() ? "key " : ", key ") + QuoteSourceText(key);
}

}  // namespace firn::cli
