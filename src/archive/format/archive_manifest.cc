// SPDX-License-Identifier: Apache-2.0
#include "archive/format/archive_manifest.h"

#include <algorithm>
#include <utility>

#include "archive/format/frames.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::string_view kManifestMagic = "frnarchm";
constexpr std::uint64_t kManifestNumberMax = 999'999'999'999;

void PutBase(std::string& out, const ArchiveBase& base) {
  PutPoint(out, base.point);
  PutVarint(out, static_cast<std::uint64_t>(base.written_at.count()));
  PutVarint(out, base.manifest);
  PutVarint(out, base.run);
  PutVarint(out, base.first_piece);
  PutVarint(out, base.pieces_end);
  PutString(out, base.tree);
  PutFiles(out, base.files);
}

Result<ArchiveBase> TakeBase(Decoder& in, std::uint64_t version) {
  ArchiveBase base{.point = TakePoint(in, version),
                   .written_at = UnixTime(static_cast<UnixTime::rep>(in.Varint())),
                   .manifest = in.Varint(),
                   .run = in.Varint(),
                   .first_piece = in.Varint(),
                   .pieces_end = in.Varint(),
                   .tree = std::string(in.String()),
                   .files = {}};
  FIRN_TRY_ASSIGN(base.files, TakeFiles(in));
  if (base.run == 0 || base.first_piece < base.run || base.pieces_end <= base.run ||
      base.pieces_end < base.first_piece) {
    return Error{ErrorCode::kCorruption, "invalid numbers of pieces"};
  }
  return base;
}

Result<ArchiveManifest> ReadManifest(ArchiveStore& store, std::uint64_t number) {
  const std::string name = ManifestObject(number);
  FIRN_TRY_ASSIGN(const std::string bytes, store.Get(name));
  Result<ArchiveManifest> manifest = DecodeArchiveManifest(bytes);
  if (!manifest) {
    return store.At(name, manifest.error());
  }
  if (manifest->number != number) {
    return store.At(name, {ErrorCode::kCorruption, "holds " + ManifestObject(manifest->number)});
  }
  return manifest;
}

std::uint64_t ManifestNumberOf(std::string_view name) {
  return kManifestNumberMax - NumberAfter(kManifestPrefix, name);
}

// Searches in either direction. Without success, returns the error of `from`.
Result<ArchiveManifest> NearestIntactManifest(ArchiveStore& store, std::uint64_t from,
                                              std::uint64_t to) {
  Result<ArchiveManifest> wanted = ReadManifestWithBase(store, from);
  if (!HasDamage(wanted) || from == to) {
    return wanted;
  }
  FIRN_TRY_ASSIGN(std::vector<std::uint64_t> numbers, from < to
                                                          ? ListManifests(store, from + 1, to)
                                                          : ListManifests(store, to, from - 1));
  if (from > to) {
    std::ranges::reverse(numbers);
  }
  numbers.resize(std::min(numbers.size(), kDamagedInARowMax));
  for (const std::uint64_t number : numbers) {
    if (Result<ArchiveManifest> other = ReadManifestWithBase(store, number); !HasDamage(other)) {
      return other;
    }
  }
  return wanted;
}

}  // namespace

std::string_view Describe(RunCause cause) {
  switch (cause) {
    case RunCause::kStart: return "start";
    case RunCause::kOpen: return "crash, restore or takeover";
    case RunCause::kBulkLoad: return "bulk load";
    case RunCause::kBacklog: return "backlog overflow";
    case RunCause::kRepair: return "lost or damaged objects";
  }
  return "unknown";
}

void AddRun(ArchiveManifest& manifest, const ArchiveManifest::Run& run, bool follows_base) {
  if (manifest.runs.empty() || !follows_base || run.cause != RunCause::kBulkLoad) {
    manifest.runs.push_back(run);
  }
}

void SetHorizon(ArchiveManifest& manifest, std::uint64_t horizon) {
  manifest.horizon = horizon;
  const auto later =
      std::ranges::upper_bound(manifest.runs, horizon, {}, &ArchiveManifest::Run::first_manifest);
  if (later != manifest.runs.begin()) {
    manifest.runs.erase(manifest.runs.begin(), later - 1);
  }
  // A later run or another member may still have the entries around an expired rewind.
  constexpr std::size_t kExpiredRewindsMax = 64;
  while (!manifest.runs.empty() && manifest.rewinds.size() > kExpiredRewindsMax &&
         manifest.rewinds[kExpiredRewindsMax].piece <= manifest.runs.front().id) {
    manifest.rewinds.erase(manifest.rewinds.begin());
  }
  std::erase_if(manifest.revived, [horizon](const auto& it) { return it.manifest <= horizon; });
}

std::string ManifestObject(std::uint64_t number) {
  return std::string(kManifestPrefix) + SortableNumber(kManifestNumberMax - number);
}

std::string Encode(const ArchiveManifest& manifest) {
  std::string out;
  for (const std::uint64_t field :
       {manifest.number, manifest.writer, manifest.epoch, manifest.database_id, manifest.horizon}) {
    PutVarint(out, field);
  }
  PutVarint(out, static_cast<std::uint64_t>(manifest.retention.count()));
  PutVarint(out, manifest.runs.size());
  for (const ArchiveManifest::Run& run : manifest.runs) {
    PutVarint(out, run.id);
    PutVarint(out, run.first_manifest);
    PutVarint(out, run.origin);
    PutLittle(out, run.cause);
  }
  PutVarint(out, manifest.revived.size());
  for (const ArchiveManifest::Revived& revived : manifest.revived) {
    PutVarint(out, revived.manifest);
    PutString(out, revived.object);
  }
  if (manifest.base) {
    PutBase(out, *manifest.base);
  }
  PutRewinds(out, manifest.rewinds);
  return EncodeObject(kManifestMagic, out);
}

Result<ArchiveManifest> DecodeArchiveManifest(std::string_view bytes) {
  FIRN_TRY_ASSIGN(const DecodedObject object, DecodeObject(kManifestMagic, bytes));
  Decoder in(object.content);
  ArchiveManifest manifest{.number = in.Varint(),
                           .writer = in.Varint(),
                           .epoch = in.Varint(),
                           .database_id = in.Varint(),
                           .horizon = in.Varint(),
                           .retention = std::chrono::seconds(object.version > 1 ? in.Varint() : 0)};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    manifest.runs.push_back({.id = in.Varint(),
                             .first_manifest = in.Varint(),
                             .origin = in.Varint(),
                             .cause = static_cast<RunCause>(in.Little<std::uint8_t>())});
  }
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    manifest.revived.push_back({.manifest = in.Varint(), .object = std::string(in.String())});
  }
  if (!manifest.runs.empty()) {
    FIRN_TRY_ASSIGN(manifest.base, TakeBase(in, object.version));
  }
  manifest.rewinds = TakeRewinds(in);
  FIRN_TRY(RequireDecoded(in));
  return manifest;
}

Result<std::uint64_t> FindNewestManifest(ArchiveStore& store) {
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> first, store.List(kManifestPrefix, {}, 1));
  return first.empty() ? 0 : ManifestNumberOf(first[0].name);
}

Result<std::vector<std::uint64_t>> ListManifests(ArchiveStore& store, std::uint64_t first,
                                                 std::uint64_t last) {
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> objects,
                  store.List(kManifestPrefix, ManifestObject(last + 1), last + 1 - first));
  std::vector<std::uint64_t> numbers;
  for (const ObjectInfo& object : objects) {
    if (const std::uint64_t number = ManifestNumberOf(object.name);
        first <= number && number <= last) {
      numbers.push_back(number);
    }
  }
  std::ranges::reverse(numbers);
  return numbers;
}

Result<std::optional<ArchiveManifest>> ReadNewestManifest(ArchiveStore& store) {
  FIRN_TRY_ASSIGN(const std::uint64_t number, FindNewestManifest(store));
  if (number == 0) {
    return std::optional<ArchiveManifest>();
  }
  Result<ArchiveManifest> manifest = ReadManifest(store, number);
  if (HasDamage(manifest)) {  // It may have expired since the listing (I-A30).
    FIRN_TRY_ASSIGN(const std::uint64_t later, FindNewestManifest(store));
    if (later > number) {
      manifest = ReadManifest(store, later);
    }
  }
  FIRN_TRY(manifest);
  return std::optional(*std::move(manifest));
}

Result<ArchiveManifest> ReadManifestWithBase(ArchiveStore& store, std::uint64_t number) {
  FIRN_TRY_ASSIGN(ArchiveManifest manifest, ReadManifest(store, number));
  if (!manifest.base) {
    return store.At(ManifestObject(number), {ErrorCode::kCorruption, "names no tables"});
  }
  return manifest;
}

Result<ArchiveManifest> OldestIntactManifest(ArchiveStore& store, std::uint64_t first,
                                             std::uint64_t last) {
  return NearestIntactManifest(store, first, std::max(first, last));
}

Result<ArchiveManifest> NewestIntactManifest(ArchiveStore& store, std::uint64_t first,
                                             std::uint64_t last) {
  return NearestIntactManifest(store, last, std::min(first, last));
}

// Only a writer's store reports an offline manifest as damaged. Lifecycle rules move the oldest
// objects first, so the search continues above it. If no readable manifest qualifies there, the
// answer is unknown, and `first` would hide that no history can expire.
Result<ArchiveManifest> LastManifestWhere(ArchiveStore& store, ArchiveManifest first,
                                          std::uint64_t last,
                                          const std::function<bool(const ArchiveBase&)>& holds) {
  std::uint64_t low = first.number;
  Result<ArchiveManifest> found = std::move(first);
  while (low < last) {
    const std::uint64_t middle = last - (last - low) / 2;
    Result<ArchiveManifest> manifest = ReadManifestWithBase(store, middle);
    if (HasDamage(manifest) && IsOffline(kManifestPrefix, manifest.error())) {
      low = middle;
      found = std::move(manifest);
      continue;
    }
    if (HasDamage(manifest) && middle < last) {
      manifest = OldestIntactManifest(store, middle + 1, last);
    }
    if (!manifest && !HasDamage(manifest)) {
      return manifest;
    }
    if (manifest && holds(*manifest->base)) {
      low = manifest->number;
      found = std::move(manifest);
    } else {
      last = middle - 1;
    }
  }
  return found;
}

}  // namespace firn
