// SPDX-License-Identifier: Apache-2.0
//
// Where a node keeps its data, and the options of its store and its log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "db/tree/engine_setup.h"
#include "firn/options.h"

namespace firn {

class MemberArchive;

struct NodeSetup {
  Environment environment;
  std::string directory;
  Options engine;  // `wal` is turned off here.
  // Durability of acknowledged entries on this node. The engine's own setting is ignored.
  Durability durability = Durability::kDisk;
  // Changes with every reboot. Required for process durability.
  std::string boot_id{};
  std::uint64_t log_segment_bytes = std::uint64_t{16} << 20;
  std::size_t log_cache_bytes = std::size_t{16} << 20;
  std::size_t log_reserve_files = 0;  // See SpaceReserve.
  // Told of damage that the node has repaired by itself. Called on any thread.
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  std::shared_ptr<const MemberArchive> archive{};  // May be null.
};

}  // namespace firn
