// SPDX-License-Identifier: Apache-2.0
// Restores a cluster's state from a bucket, with the search of `firn restore`, and compares states.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "firn/archive.h"
#include "firn/object_store.h"
#include "replica/state/state_machine.h"

namespace firn::simulation {

struct StoredState {
  std::uint64_t index = 0;
  UnixTime time{0};  // The rows are those that have not expired by then.
  // Without the compacted history, which each store drops in its own time.
  std::map<std::string, std::string> rows{};
};

Result<StoredState> StoredStateOf(StateMachine& machine);
// Without a time, restores the newest state. An entry that only advances the time writes nothing to
// the archive, so a state before `expected` is read at its time.
Result<StoredState> RestoreState(const std::shared_ptr<ObjectStore>& bucket,
                                 std::optional<ArchiveTime> time, const StoredState& expected);
// Empty if all rows are equal.
std::string DifferenceOf(const StoredState& restored, const StoredState& expected);

}  // namespace firn::simulation
