// SPDX-License-Identifier: Apache-2.0
//
// A directory records the options of the program that writes it, so that a command writes the same
// kind of files. The record is text in each slot of SUPER (docs/internals/format/manifest.md). It
// is thus as durable as the slot, and an earlier release that writes the directory erases it.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

std::string EncodeRecordedOptions(const Options& options);

// Returns `own`, with the recorded values in place of its defaults. Skips unknown options. Returns
// nullopt if the record is empty, or has a value that this release does not accept.
std::optional<Options> ApplyRecordedOptions(std::string_view record, const Options& own);

// Returns "" if the directory has no readable record.
std::string ReadRecordedOptions(FileSystem& files, const std::string& directory);

// How to write a database in place of its program.
struct AdoptedOptions {
  Options options;  // Always with a WAL.
  bool empties_log = false;
};

// Applies the directory's record and its retention of changes to `own`. Without a record, the
// result rewrites no tables at rest. Takes no lock. Returns kNotFound if there is no database.
Result<AdoptedOptions> AdoptOptions(const std::shared_ptr<FileSystem>& files,
                                    const std::string& directory, const Options& own);

}  // namespace firn
