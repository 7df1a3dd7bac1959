// SPDX-License-Identifier: Apache-2.0
#include "replica/restore/archive_catalog.h"

#include <utility>

#include "archive/format/archive_manifest.h"
#include "archive/restore/exact_moment.h"
#include "archive/restore/missing_manifests.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "replica/archive/folder_store.h"

namespace firn {
namespace {

// Bounds the requests for a URL that holds something else.
constexpr std::size_t kListedNamesMax = 1'000;

// A member's folder counts even without manifests: its log may show that the others are behind.
Result<void> AddIfArchive(FoundArchive archive, std::vector<FoundArchive>& found) {
  ArchiveStore store(archive.store);
  FIRN_TRY_ASSIGN(const std::uint64_t newest, FindNewestManifest(store));
  if (newest == 0 && (!archive.member || archive.is_named)) {
    return {};
  }
  found.push_back(std::move(archive));
  return {};
}

// The caller reports the missing manifests when it reads the archive, with its key.
Result<void> AddIfManifestsAreMissing(FoundArchive archive, std::vector<FoundArchive>& found) {
  ArchiveStore store(archive.store);
  const Result<std::optional<ArchiveManifest>> newest = ReadManifestUnlessUnused(store);
  if (HasDamage(newest) || (!newest && newest.error().context.ends_with(kKeyIsNeeded))) {
    found.push_back(std::move(archive));
    return {};
  }
  return newest ? Result<void>() : newest.error();
}

}  // namespace

Result<std::vector<FoundArchive>> FindArchivesIn(const std::shared_ptr<ObjectStore>& store,
                                                 const std::string& url, const std::string& from) {
  std::vector<FoundArchive> found;
  if (from.empty()) {
    FIRN_TRY(AddIfArchive({url, std::nullopt, store}, found));
  }
  std::vector<std::string> names{from};
  if (found.empty() && !MemberFolder::Parse(from)) {
    FIRN_TRY_ASSIGN(names, ListFolders(*store, kListedNamesMax));
  }
  for (const std::string& name : names) {
    if (const auto member = MemberFolder::Parse(name); member && name.starts_with(from)) {
      FIRN_TRY(AddIfArchive({url, member, OpenFolder(store, name), name == from}, found));
    }
  }
  if (const auto named = MemberFolder::Parse(from); found.empty() && (named || from.empty())) {
    FIRN_TRY(AddIfManifestsAreMissing(
        {url, named, named ? OpenFolder(store, from) : store, named.has_value()}, found));
  }
  if (found.empty()) {
    return Error{ErrorCode::kNotFound,
                 store->Url() + ": holds no archive" + (from.empty() ? "" : " of " + from)};
  }
  return found;
}

std::optional<ReplicaState> ReplicaStateAt(const StatePoint& point) {
  Result<ReplicaState> state = DecodeReplicaState(point.applied.state);
  return state ? std::optional(*std::move(state)) : std::nullopt;
}

bool HasNewerFormat(const StatePoint& point) {
  const Result<ReplicaState> state = DecodeReplicaState(point.applied.state);
  return !state && state.error().code == ErrorCode::kUnsupported;
}

bool IsBeforeJoining(const StatePoint& point) {
  const std::optional<ReplicaState> state = ReplicaStateAt(point);
  return state ? state->index.value == 0 : !HasNewerFormat(point);
}

std::string DescribePoint(const StatePoint& point) {
  const std::optional<ReplicaState> state = ReplicaStateAt(point);
  return DescribeTime(point.time) + (state ? " (revision " : " (sequence ") +
         std::to_string(point.sequence.value) +
         (state ? ", etcd revision " + std::to_string(state->etcd.revision) : "") + ")";
}

}  // namespace firn
