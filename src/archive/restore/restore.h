// SPDX-License-Identifier: Apache-2.0
//
// Builds a database from an archive: the tables of a base, and then the log up to a moment.
#pragma once

#include <memory>
#include <string>

#include "archive/restore/restore_plan.h"
#include "archive/setup/archive_setup.h"
#include "db/engine.h"

namespace firn {

enum class RestoredTables : std::uint8_t {
  kDownloaded,
  kCold,  // The tables stay in the store, so the database opens only with its archive.
};

// Like RestoreArchive. Uses only the store and the scheduler of `setup`. A replica's database needs
// `environment.retention`, as at any open.
Result<StatePoint> RestoreFromArchive(const Environment& environment, const ArchiveSetup& setup,
                                      const std::string& directory, const RestoreTarget& target,
                                      RestoredTables tables);

// Restores a moment that PlanRestore has already found.
Result<StatePoint> RestorePlanned(const Environment& environment, const ArchiveSetup& setup,
                                  const std::string& directory, const RestorePlan& plan,
                                  RestoredTables tables);

// Opens read-only a directory that was restored with kCold. Changes nothing in the store.
Result<std::shared_ptr<Engine>> OpenColdEngine(Environment environment,
                                               const std::string& directory, Options options,
                                               ArchiveSetup setup);

}  // namespace firn
