// SPDX-License-Identifier: Apache-2.0
//
// Opens an engine that follows a writer (firn/reader.h).
#pragma once

#include <memory>
#include <string>

#include "db/engine.h"
#include "db/follow/follow_source.h"
#include "firn/reader.h"

namespace firn {

// What a reader follows.
struct Followed {
  std::unique_ptr<FollowSource> source;
  std::string directory;  // Where FollowSource::table_files has the tables. Errors name it.
  ExtendedOptions extended{};
  std::shared_ptr<TableTier> tier{};  // For the tables of an archive.
  std::string recorded_options{};     // For copies of the reader's state.
};

// The reader takes `scheduler` for itself. Returns an engine for the constructor of Reader.
Result<std::shared_ptr<Engine>> OpenReader(Followed followed, std::shared_ptr<Scheduler> scheduler,
                                           Options options, const ReaderOptions& reader_options);

}  // namespace firn
