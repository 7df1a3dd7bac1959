// SPDX-License-Identifier: Apache-2.0
//
// What a store may write. A store reads every format of its release, but members of a cluster
// exchange their files, so a member writes a format only once all members can read it.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace firn {

// Each level includes those before it. Levels are not stored.
enum class FormatLevel : std::uint8_t {
  kTables,          // Every release reads it.
  kBlobFiles,       // Large values go to blob files. Read from 0.3.0 on.
  kDenseTables,     // Dense pages and dictionaries. Read from 0.4.0 on.
  kPackedPages,     // Read from 0.5.0 on.
  kNarrowedTables,  // Compactions proceed in steps. Read from 0.6.0 on.
};

struct FormatRow {
  FormatLevel level;
  std::uint64_t cluster_level;  // From this one on, every member reads the format.
};

// A new format gets a level and a row, and its writer asks the FormatGate.
inline constexpr std::array kFormats = {
    FormatRow{.level = FormatLevel::kTables, .cluster_level = 0},
    FormatRow{.level = FormatLevel::kBlobFiles, .cluster_level = 2},
    FormatRow{.level = FormatLevel::kDenseTables, .cluster_level = 6},
    FormatRow{.level = FormatLevel::kPackedPages, .cluster_level = 7},
    FormatRow{.level = FormatLevel::kNarrowedTables, .cluster_level = 9},
};
inline constexpr FormatLevel kOldestFormat = kFormats.front().level;
inline constexpr FormatLevel kNewestFormat = kFormats.back().level;

constexpr std::uint64_t ClusterLevelOf(FormatLevel level) {
  return kFormats.at(static_cast<std::uint8_t>(level)).cluster_level;
}

// Returns the newest format that all members of a cluster at this level can read.
constexpr FormatLevel FormatLevelAt(std::uint64_t cluster_level) {
  FormatLevel level = kOldestFormat;
  for (const FormatRow& row : kFormats) {
    level = row.cluster_level <= cluster_level ? row.level : level;
  }
  return level;
}

// The format level of one store. It never falls. Thread-safe.
class FormatGate {
 public:
  explicit FormatGate(FormatLevel allowed) : allowed_(allowed) {}

  void Allow(FormatLevel level) { Raise(allowed_, level); }
  FormatLevel allowed() const { return allowed_.load(std::memory_order_relaxed); }
  bool Allows(FormatLevel level) const { return level <= allowed(); }
  // Like Allows, for a writer that has data for the format.
  bool Request(FormatLevel level) {
    Raise(requested_, level);
    return Allows(level);
  }
  // The highest level requested so far, allowed or not.
  FormatLevel requested() const { return requested_.load(std::memory_order_relaxed); }

 private:
  static void Raise(std::atomic<FormatLevel>& current, FormatLevel level) {
    FormatLevel seen = current.load(std::memory_order_relaxed);
    while (seen < level && !current.compare_exchange_weak(seen, level, std::memory_order_relaxed)) {
    }
  }

  std::atomic<FormatLevel> allowed_;
  std::atomic<FormatLevel> requested_{kOldestFormat};
};

}  // namespace firn
