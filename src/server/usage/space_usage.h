// SPDX-License-Identifier: Apache-2.0
//
// Estimates which key prefixes take a store's space, from a sample of bounded size
// (docs/data/space.md).
// Serves `firn du`, for a directory and through StorageService, and the live page.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "server/usage/key_sampling.h"
#include "server/usage/row_area.h"

namespace firn::server {

struct Space {
  std::uint64_t bytes = 0;  // In tables, blob files and memtables.
  // The part that is overwritten, deleted or expired. For etcd's keys this is their history.
  std::uint64_t old_bytes = 0;
  std::uint64_t keys = 0;  // Live keys.
};

struct PrefixSpace {
  std::string prefix;  // Arbitrary bytes.
  int depth = 1;       // One more than the number of listed prefixes that contain it.
  Space space{};       // Includes the prefixes below it.
};

struct AreaSpace {
  Area area = Area::kKeys;
  std::string keyspace{};
  Space total{};
  // Each prefix is followed by those that it contains, and larger siblings come first.
  std::vector<PrefixSpace> prefixes{};
  Space other{};  // The total without the prefixes of depth 1.
};

struct SpaceQuery {
  // Whether this is a replica's store, in which keys that start with ff ff ff ff are reserved.
  bool is_node = false;
  // The areas to measure. Each of these leaves out kChanges and kOther.
  bool only_etcd = false;
  bool only_keys = false;  // On a node, this includes the keyspaces.
  std::string keyspace{};  // If set, only this one. kNotFound if it does not exist.
  std::string prefix{};    // If set, keyspaces are measured only if `keyspace` names one.

  // How many levels below `prefix` to list. 0 lists one, and goes on below a prefix that has most
  // of the space.
  int depth = 0;
  std::string separators{};  // Each byte ends a level. Empty means kDefaultSeparators.
  std::size_t limit = 20;    // The most prefixes of an area, and the most keyspaces.
  // Whether the caller may read every key with this prefix (MayReadPrefix in access/). Others
  // get no name. The caller must check `prefix` itself, since a total reveals that it has keys.
  std::function<bool(std::string_view keyspace, std::string_view prefix)> may_read{};
  // Whether the caller may know of the keyspace. The others count as kOther.
  std::function<bool(std::string_view keyspace)> may_list{};
  std::optional<UnixTime> now{};  // Decides what has expired. By default, the local clock does.
  SamplingBudget budget{};        // For each of up to four key ranges.
};

// Returns the areas that hold data, largest first and kOther last. Reads the disk for up to about a
// second, so never call it on an event loop. Fails like a read.
Result<std::vector<AreaSpace>> MeasureSpace(Engine& engine, const SpaceQuery& query);

}  // namespace firn::server
