// SPDX-License-Identifier: Apache-2.0
//
// Chooses the archive that serves a moment best, and the state in it.
//
// A member stamps a write when it applies it. One that was down or behind therefore has an older
// state for the same time, so all members are compared.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "cli/archive/archive_catalog.h"

namespace firn::cli {

// At most one is set. With none, the newest state is wanted.
struct WantedMoment {
  bool is_newest() const { return !time && !revision && !etcd_revision; }

  std::optional<ArchiveTime> time{};
  std::optional<std::uint64_t> revision{};  // Of firn.v1, or the library's sequence.
  std::optional<std::uint64_t> etcd_revision{};
};

struct FoundMoment {
  FoundArchive archive;
  RestoreTarget target{};
  StatePoint point{};                // What a restore to `target` gets.
  std::vector<std::string> notes{};  // What the operator should know about it.
};

// Whether the archive goes on to that moment or beyond.
bool Reaches(const FoundArchive& archive, const WantedMoment& wanted);

// kNotFound if no archive has the moment; kInvalidArgument if several clusters might.
Result<FoundMoment> FindMoment(std::span<const FoundArchive> archives, const WantedMoment& wanted);

}  // namespace firn::cli
