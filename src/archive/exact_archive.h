// SPDX-License-Identifier: Apache-2.0
//
// Functions of firn/archive.h with microseconds, for the command line and Firn's own bindings.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "archive/restore/exact_moment.h"
#include "base/stamp.h"
#include "firn/open_options.h"

namespace firn {

struct ExactPoint {
  StampTime time{0};
  std::uint64_t sequence = 0;
};

struct ExactSpan {
  ExactPoint first{};
  ExactPoint last{};
  std::string cause{};
};

Result<std::vector<ExactSpan>> ListExactSpans(const std::shared_ptr<ObjectStore>& store);
Result<ExactPoint> RestoreExactMoment(OpenOptions options,
                                      const std::shared_ptr<ObjectStore>& store,
                                      const std::string& directory, const ExactMoment& moment);
Result<Database> OpenExactMoment(OpenOptions options, const std::shared_ptr<ObjectStore>& store,
                                 const ExactMoment& moment, const std::string& scratch_directory);

}  // namespace firn
