// SPDX-License-Identifier: Apache-2.0
//
// Opens an engine with an archive. docs/internals/archive.md is the guide to this folder, and
// docs/internals/glossary.md defines its terms.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "archive/setup/archive_health.h"
#include "archive/setup/archive_setup.h"
#include "db/engine.h"

namespace firn {

// Like Database::Open with an archive, in the given environment.
Result<std::shared_ptr<Engine>> OpenArchivedEngine(Environment environment,
                                                   const std::string& directory,
                                                   const Options& options, ArchiveSetup setup);

// Starts archiving an engine that was opened with `is_deferred`. Does nothing for any other engine,
// or for a closed one. See Archiver::Begin for a store that replaces another.
void BeginArchiving(const Engine& engine, std::optional<ReplicaLog> log = {});

// See Database::GetArchiveStatus and Database::SyncArchive.
Result<ArchiveStatus> ArchiveStatusOf(const Engine& engine);
Result<ArchiveHealth> ArchiveHealthOf(const Engine& engine);
Result<void> SyncArchiveOf(Engine& engine, std::chrono::milliseconds timeout);

// Checks that the store answers, may be written, honours conditional puts, and has no archive of
// another database.
Result<void> CheckArchiveStore(const std::shared_ptr<ObjectStore>& store,
                               std::uint64_t database_id);

}  // namespace firn
