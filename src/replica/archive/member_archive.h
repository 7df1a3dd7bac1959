// SPDX-License-Identifier: Apache-2.0
//
// The archive of one member of a cluster. Each member compacts by itself, so each has a folder of
// its own below the URL that they share. A member's stores continue one archive, one after another.
// Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "archive/archive_setup.h"
#include "firn/archive.h"
#include "firn/options.h"
#include "replica/archive/member_archive_status.h"

namespace firn {

class Engine;
class FileSystem;
struct Environment;
struct ReplicaStatus;

// The name of a member's folder: "5e0c9a7b1f2d3c4b-2". A restored cluster has another id, so it can
// use the same URL.
struct MemberFolder {
  static std::optional<MemberFolder> Parse(std::string_view name);
  std::string name() const;

  std::uint64_t cluster = 0;
  std::uint64_t node = 0;
};

class MemberArchive {
 public:
  // Turns the member's folder into the store of its archive, as by encrypting it.
  using FolderWrapper = std::function<std::shared_ptr<ObjectStore>(std::shared_ptr<ObjectStore>)>;

  // `setup.options.store` is the one at `url`. This class sets what is particular to a replica.
  MemberArchive(std::string url, const MemberFolder& folder, ArchiveSetup setup,
                const FolderWrapper& wrap = std::identity());

  // See CheckArchiveStore.
  Result<void> Check() const;
  // Whether the store in `directory` has been opened with this archive before.
  bool IsKnownTo(FileSystem& files, const std::string& directory) const;
  // The engine reads cold tables, but archives nothing before Begin.
  Result<std::shared_ptr<Engine>> OpenEngine(Environment environment, const std::string& directory,
                                             const Options& options) const;
  // Call once the previous store is closed. Does not wait for the object store.
  static void Begin(const Engine& engine);

  MemberArchiveStatus StatusOf(const Engine& engine, const ReplicaStatus& replica) const;

 private:
  const std::string url_;
  const std::string name_;
  ArchiveSetup setup_;
};

}  // namespace firn
