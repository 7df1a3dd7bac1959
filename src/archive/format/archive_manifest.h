// SPDX-License-Identifier: Apache-2.0
//
// An archive's manifests are numbered and written only if absent. Each is complete: it names the
// tables of one base, and says which earlier manifests are still valid
// (docs/internals/format/archive.md).
//
// A run is a stretch of the log that holds every change of the database. It is identified by the
// number of its first piece. A base is a tree of tables to which the rest of its run applies.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/archive_store.h"
#include "archive/format/archived_file.h"
#include "archive/format/rewind.h"
#include "archive/format/state_point.h"

namespace firn {

inline constexpr std::string_view kManifestPrefix = "manifest/";

// A search gives up after this many damaged objects in a row. Missing ones do not count.
inline constexpr std::size_t kDamagedInARowMax = 16;

// Whether an object is damaged or missing, as opposed to a store that fails.
template <typename T>
bool HasDamage(const Result<T>& result) {
  return !result && result.error().code == ErrorCode::kCorruption;
}

// Why a run does not continue the previous one. Stored; never change these values.
enum class RunCause : std::uint8_t {
  kStart = 0,
  kOpen = 1,
  kBulkLoad = 2,
  kBacklog = 3,
  kRepair = 4
};
std::string_view Describe(RunCause cause);

struct ArchiveBase {
  StatePoint point;  // When the tree was current, and the last write in its tables.
  // The retention counts from this time. Unlike point.time, it is elapsed time.
  UnixTime written_at{0};
  // The first manifest with this base. A new writer's first manifest repeats the base.
  std::uint64_t manifest = 0;
  std::uint64_t run = 0;
  std::uint64_t first_piece = 0;  // Earlier pieces have only writes that are in the tables.
  std::uint64_t pieces_end = 0;   // The run has all pieces below this. They reach point.time.
  std::string tree;               // An encoded VersionEdit.
  std::vector<ArchivedFile> files;
};

struct ArchiveManifest {
  struct Run {
    std::uint64_t id = 0;
    std::uint64_t first_manifest = 0;
    std::uint64_t origin = 0;  // The manifest from which its tree descends; 0 if unknown.
    RunCause cause = RunCause::kStart;
  };
  // An object that `manifest` names although its predecessor does not, and that is not new.
  struct Revived {
    std::uint64_t manifest = 0;
    std::string object;
  };

  std::uint64_t number = 0;
  std::uint64_t writer = 0;  // Random for each open.
  std::uint64_t epoch = 0;   // The writer epoch, which is the number of the writer's seal.
  std::uint64_t database_id = 0;
  std::uint64_t horizon = 0;          // Earlier manifests, and what only they need, may be deleted.
  std::chrono::seconds retention{0};  // 0 if it is unknown.
  // The first run of each chain that has a base from the horizon on, oldest first. The other runs
  // of a chain are started by bulk loads, or by opens that keep its order (chain_order.h).
  std::vector<Run> runs{};
  std::vector<Revived> revived{};
  std::optional<ArchiveBase> base{};  // Absent until the first base is uploaded.
  std::vector<Rewind> rewinds{};      // Oldest first. See SetHorizon for their expiry.
};

// Notes a run that gets its first base. `follows_base` says that the writer has logged in the run
// of the previous base, so that stamps and sequences continue from there.
void AddRun(ArchiveManifest& manifest, const ArchiveManifest::Run& run, bool follows_base);
// Also drops the runs, rewinds and revived objects that only earlier manifests need.
void SetHorizon(ArchiveManifest& manifest, std::uint64_t horizon);

// The newest manifest sorts first, so that one request finds it.
std::string ManifestObject(std::uint64_t number);
std::string Encode(const ArchiveManifest& manifest);
Result<ArchiveManifest> DecodeArchiveManifest(std::string_view bytes);

// Returns 0 if the store has no archive.
Result<std::uint64_t> FindNewestManifest(ArchiveStore& store);
Result<std::optional<ArchiveManifest>> ReadNewestManifest(ArchiveStore& store);
// Returns the numbers from `first` to `last` that the store has, ascending.
Result<std::vector<std::uint64_t>> ListManifests(ArchiveStore& store, std::uint64_t first,
                                                 std::uint64_t last);
// Fails with kCorruption unless the manifest has a base.
Result<ArchiveManifest> ReadManifestWithBase(ArchiveStore& store, std::uint64_t number);

// These return the intact manifest from `first` to `last` that has the lowest or highest number.
// kCorruption if they find none.
Result<ArchiveManifest> OldestIntactManifest(ArchiveStore& store, std::uint64_t first,
                                             std::uint64_t last);
Result<ArchiveManifest> NewestIntactManifest(ArchiveStore& store, std::uint64_t first,
                                             std::uint64_t last);

// Searches the manifests from `first` to `last` for the last one whose base satisfies `holds`. That
// must be true for `first`, and stay false once it is false. Skips damaged and missing manifests.
Result<ArchiveManifest> LastManifestWhere(ArchiveStore& store, ArchiveManifest first,
                                          std::uint64_t last,
                                          const std::function<bool(const ArchiveBase&)>& holds);

}  // namespace firn
