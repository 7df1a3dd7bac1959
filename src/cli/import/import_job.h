// SPDX-License-Identifier: Apache-2.0
//
// Copies a source into a new database. It reads the source twice: first to find what would be lost,
// and then to write.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cli/common/command_line.h"
#include "cli/common/strict_flag.h"
#include "cli/import/import_source.h"
#include "cli/import/source_logs.h"
#include "firn/database.h"

namespace firn::cli {

// The flags that every import has.
struct ImportFlags {
  // The command owns the result.
  static const ImportFlags& AddTo(const Command& command);
  // Writes a line to standard error.
  void Warn(const std::string& text) const;
  // Fails if a log is torn or missing, unless the user has accepted that.
  Result<void> CheckComplete(const SourceLogs& logs) const;

  std::string command;
  StrictFlag strict;
  bool skips_unfit = false;
  bool ignores_space = false;
  bool accepts_incomplete_log = false;
};

class ImportJob {
 public:
  ImportJob(ImportSource& source, const ImportFlags& flags)
      : source_(source), flags_(flags), families_(source.Families()) {}

  // Fails if an entry cannot be copied, and warns if the disk of `to` seems too small. Writes
  // nothing.
  Result<void> Check(const std::string& from, const std::string& to);
  // Requires Check. Closes the database.
  Result<void> Fill(Database& database);

  // A line for each column family.
  const std::string& report() const { return report_; }
  unsigned long long keys() const { return keys_; }

 private:
  struct Loss {
    std::string first_place;
    std::uint64_t keys = 0;
    bool is_unfit = false;  // Beyond the limits of Firn.
  };

  Result<void> CheckFamily(std::size_t family);
  void WarnIfShortOfSpace(const std::string& from, const std::string& to) const;
  Result<void> CopyFamily(std::size_t family, Database& target);
  std::string PlaceOf(std::size_t family, std::string_view key) const;

  ImportSource& source_;
  const ImportFlags& flags_;
  const std::vector<SourceFamily> families_;
  std::map<std::string_view, Loss> losses_;
  std::uint64_t bytes_ = 0;
  std::atomic<std::uint64_t> copied_bytes_ = 0;  // The progress line reads it from its thread.
  std::string report_;
  std::uint64_t keys_ = 0;
};

}  // namespace firn::cli
