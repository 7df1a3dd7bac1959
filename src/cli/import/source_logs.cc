// SPDX-License-Identifier: Apache-2.0
#include "cli/import/source_logs.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <string_view>
#include <tuple>

#include "base/check.h"
#include "base/coding.h"
#include "env/posix_file_system.h"

namespace firn::cli {
namespace {

// What follows each tag of a write batch: 'f' is the number of a column family, and 's' a string.
std::optional<std::string_view> OperandsOfTag(std::uint8_t tag) {
  constexpr std::string_view kOperands[] = {"s", "ss", "ss", "s",  "fs", "fss", "fss", "s",   "fs",
                                            "",  "s",  "s",  "s",  "",   "fss", "ss",  "fss", "ss",
                                            "",  "",   "s",  "ss", "ss", "fss", "ss",  "fss"};
  return tag < std::size(kOperands) ? std::optional(kOperands[tag]) : std::nullopt;
}

void FollowTransactions(std::string_view batch, SourceLogs& logs) {
  constexpr std::size_t kBatchHeaderBytes = 12;
  constexpr std::uint8_t kEndPrepare = 0x0a;
  constexpr std::uint8_t kCommit = 0x0b;
  constexpr std::uint8_t kRollback = 0x0c;
  constexpr std::uint8_t kCommitWithTimestamp = 0x15;
  Decoder in(batch.substr(std::min(batch.size(), kBatchHeaderBytes)));
  while (!in.done() && !logs.is_opaque) {
    const auto tag = in.Little<std::uint8_t>();
    const std::optional<std::string_view> operands = OperandsOfTag(tag);
    std::string_view last;
    for (const char operand : operands.value_or("")) {
      const std::uint64_t number = in.Varint();
      last = in.Bytes(operand == 's' ? number : 0);
    }
    logs.is_opaque = !operands || !in.ok();
    if (tag == kEndPrepare) {
      logs.prepared.emplace(last);
    } else if (tag == kCommit || tag == kRollback || tag == kCommitWithTimestamp) {
      logs.prepared.erase(std::string(last));
    }
  }
}

// A log consists of blocks, which hold the fragments of batches.
class SourceLogParser {
 public:
  SourceLogParser(std::uint32_t number, SourceLogs& logs) : number_(number), logs_(logs) {}

  // Returns false if the log ends within a write.
  bool Parse(std::string_view log) {
    constexpr std::size_t kBlockBytes = 32 << 10;
    for (std::size_t at = 0; at < log.size(); at += kBlockBytes) {
      if (!ParseBlock(log.substr(at, kBlockBytes))) {
        return is_recycled_ && batch_.empty();  // The rest is from the file's previous use.
      }
    }
    return batch_.empty();
  }

 private:
  // The types 5 to 8 are those of 1 to 4 in a recycled file, with the log's number.
  enum Type : std::uint8_t { kFull = 1, kLast = 4, kRecycledLast = 8, kCompression = 9 };

  bool ParseBlock(std::string_view block) {
    for (Decoder in(block); in.rest().find_first_not_of('\0') != std::string_view::npos;) {
      static_cast<void>(in.Little<std::uint32_t>());  // The checksum.
      const auto length = in.Little<std::uint16_t>();
      const auto type = in.Little<std::uint8_t>();
      const bool has_number = (type > kLast && type <= kRecycledLast) || type == 11 || type == 131;
      is_recycled_ = is_recycled_ || has_number;
      if (is_recycled_ && (!has_number || in.Little<std::uint32_t>() != number_)) {
        return false;
      }
      const std::string_view fragment = in.Bytes(length);
      if (!in.ok()) {
        return false;
      }
      logs_.is_opaque = logs_.is_opaque || type == kCompression;
      if (type >= kFull && type <= kRecycledLast) {
        AddFragment(has_number ? type - kLast : type, fragment);
      }
    }
    return true;
  }

  void AddFragment(int type, std::string_view fragment) {
    batch_ += fragment;
    if (type == kFull || type == kLast) {
      FollowTransactions(batch_, logs_);
      batch_.clear();
    }
  }

  const std::uint32_t number_;
  SourceLogs& logs_;
  std::string batch_;
  bool is_recycled_ = false;
};

}  // namespace

Result<std::vector<std::string>> ListSourceLogs(const std::string& directory) {
  FIRN_TRY_ASSIGN(std::vector<std::string> names, PosixFileSystem()->List(directory));
  std::erase_if(names, [](const std::string& name) {
    const std::size_t digits = name.find_first_not_of("0123456789");
    return digits == 0 || digits == std::string::npos || name.substr(digits) != ".log";
  });
  std::ranges::sort(names, {}, [](const std::string& n) { return std::tuple(n.size(), n); });
  return names;
}

Result<SourceLogs> InspectSourceLogs(const std::string& database,
                                     const std::string& log_directory) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, ListSourceLogs(log_directory));
  SourceLogs logs;
  // A checkpoint has no lock, and may have no log.
  if (std::error_code error;
      names.empty() && std::filesystem::exists(JoinPath(database, "LOCK"), error)) {
    logs.gap = log_directory +
               " has no write-ahead log: if the *.log files were deleted or not "
               "copied, the source lacks its latest writes";
  }
  for (const std::string& name : names) {
    const std::string path = JoinPath(log_directory, name);
    FIRN_TRY_ASSIGN(const std::string log, ReadWholeFile(*PosixFileSystem(), path));
    const auto number = static_cast<std::uint32_t>(std::strtoull(name.c_str(), nullptr, 10));
    if (!SourceLogParser(number, logs).Parse(log)) {
      logs.gap = path +
                 " ends within a write, which its engine discards too: that is normal "
                 "after a crash, but otherwise the file is truncated";
    }
  }
  return logs;
}

}  // namespace firn::cli
