// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of `firn load` into a StagedLoad, and keeps the file of bad rows. That is JSON
// Lines with the fields "file", "line", "item" (within an array), "cause" and "text".
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/commands/load_flags.h"
#include "cli/common/command_output.h"
#include "cli/common/progress_line.h"
#include "cli/transfer/staged_load.h"

namespace firn::cli {

class LoadInput {
 public:
  LoadInput(const LoadFlags& flags, const ClientContext& context, ProgressLine& progress)
      : flags_(flags), context_(context), progress_(progress) {}

  // Finishes `staged`. Fails if all rows are bad.
  Result<void> Stage(transfer::InputOptions options, transfer::StagedLoad& staged);
  Result<void> WarnOrStop(const std::string& text);
  // The file of bad rows gets its name only if the load succeeds, so a failed one can be repeated.
  Result<void> KeepBadRows() { return bad_file_ ? bad_file_->Finish() : Result<void>(); }
  void DiscardBadRows() { bad_file_.reset(); }
  // The bad rows may be going to standard output.
  void PrintSummary(const std::string& summary) const {
    bad_file_ ? bad_file_->PrintSummary(summary) : context_.Print(summary);
  }

  std::uint64_t bad_rows() const { return bad_rows_; }

 private:
  Result<void> MeasureFiles();
  void WarnIfShortOfRoom(const transfer::InputOptions& options, transfer::SortSize sorted,
                         std::uint64_t unread_bytes);
  Result<void> ReadFile(const std::string& path, transfer::InputOptions options,
                        transfer::RecordSink& sink, const transfer::StagedLoad& staged);
  Result<void> SetAside(const transfer::BadRow& row);

  const LoadFlags& flags_;
  const ClientContext& context_;
  ProgressLine& progress_;
  std::uint64_t all_bytes_ = 0;  // 0 if unknown.
  std::uint64_t read_bytes_ = 0;
  bool has_warned_of_room_ = false;
  std::optional<CommandOutput> bad_file_;
  std::string unwritten_;  // For bad_file_.
  std::uint64_t bad_rows_ = 0;
  std::string first_cause_;
};

}  // namespace firn::cli
