// SPDX-License-Identifier: Apache-2.0
//
// The contents of a firn::OpenOptions.
#pragma once

#include <chrono>
#include <string>

#include "db/tree/extended_options.h"
#include "firn/archive.h"
#include "firn/database.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

struct OptionValues {
  Options options{};
  ExtendedOptions extended{};
  ArchiveOptions archive{};
  bool is_archive_retention_named = false;
  bool is_durability_named = false;
  MergeOperators merge_operators{};
  // Null unless the database is archived. Only the archive's setters name the function, so a
  // program that calls none of them links none of the archive.
  Result<Database> (*open_archived)(const std::string& directory, OptionValues used) = nullptr;
  // A thread that waits for a cluster calls this after a signal, and ten times a second. It holds
  // no lock then, so the function may use the database. True ends the call with kUnavailable, or
  // with kUnknownOutcome if it may have written.
  bool (*is_interrupted)() = nullptr;
  // For a binding that queues calls: how long ago the program made the one that this thread runs.
  // While a cluster does not answer, that time counts against the timeout.
  std::chrono::nanoseconds (*call_age)() = nullptr;
  Result<void> status{};  // The first failure of OpenOptions::Set.
};

}  // namespace firn
