// SPDX-License-Identifier: Apache-2.0
#include "replica/archive/member_archive.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "archive/archived_engine.h"
#include "base/hash.h"
#include "base/text/hex.h"
#include "db/engine.h"
#include "replica/archive/folder_store.h"

namespace firn {

std::optional<MemberFolder> MemberFolder::Parse(std::string_view name) {
  const std::size_t dash = std::min(name.find('-'), name.size());
  MemberFolder folder{.cluster = text::ParseHexNumber(name.substr(0, dash)).value_or(0)};
  std::from_chars(name.data() + std::min(dash + 1, name.size()), name.data() + name.size(),
                  folder.node);
  return folder.name() == name ? std::optional(folder) : std::nullopt;
}

std::string MemberFolder::name() const {
  return text::HexNumber(cluster, 16) + "-" + std::to_string(node);
}

MemberArchive::MemberArchive(std::string url, const MemberFolder& folder, ArchiveSetup setup)
    : url_(std::move(url)), name_(folder.name()), setup_(std::move(setup)) {
  setup_.options.store = OpenFolder(setup_.options.store, name_);
  setup_.database_id = Hash64(name_);
  setup_.is_deferred = true;
}

Result<void> MemberArchive::Check() const {
  return CheckArchiveStore(setup_.options.store, *setup_.database_id);
}

Result<std::shared_ptr<Engine>> MemberArchive::OpenEngine(Environment environment,
                                                          const std::string& directory,
                                                          const Options& options) const {
  return OpenArchivedEngine(std::move(environment), directory, options, setup_);
}

void MemberArchive::Begin(const Engine& engine) { BeginArchiving(engine); }

MemberArchiveStatus MemberArchive::StatusOf(const Engine& engine) const {
  // Of open stores, only the blank one of a damaged member has no archive.
  const ArchiveStatus absent{
      .error = engine.IsOpen() ? Error{ErrorCode::kCorruption,
                                       "the member is waiting for another member's store"}
                               : Error{ErrorCode::kClosed, "the store is closed"}};
  return {.url = url_, .name = name_, .progress = ArchiveStatusOf(engine).value_or(absent)};
}

}  // namespace firn
