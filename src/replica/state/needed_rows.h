// SPDX-License-Identifier: Apache-2.0
//
// The stored rows that applying commands may read, whichever branch a transaction takes.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/coding.h"
#include "db/read/read_mode.h"
#include "etcd/rows.h"
#include "firn/result.h"
#include "replica/types/command.h"

namespace firn {

class Engine;

inline ReadMode ReadModeOf(const Condition& condition) {
  return condition.kind == Condition::Kind::kValue ? ReadMode::kValues : ReadMode::kKeysOnly;
}

struct NeededRows {
  // With `leader`, it leaves out the counters that this store has in a memtable. Every member has
  // written those lately, so none has them only in a cold table.
  void Add(const Command& command, const Engine* leader = nullptr);
  bool has_scans() const { return !ranges.empty() || !leases.empty() || !checks.empty(); }
  bool empty() const { return names.empty() && probed_names.empty() && !has_scans(); }

  // These read rows, so that a second read waits for no disk or store. The named ones are read with
  // overlapping requests.
  Result<void> LoadNamed(const Engine& engine) const;
  Result<void> Load(const Engine& engine) const;

  std::vector<std::string> names{};
  std::vector<std::string> probed_names{};  // Rows whose values are not needed.
  std::vector<etcd::RowRange> ranges{};
  std::vector<std::uint64_t> leases{};  // Each stands for the rows of its keys.
  std::vector<std::string> checks{};    // Encoded commits that have only checks of ranges.
};

// See docs/internals/protocol/peer.md, "Cold rows". The encoding does not tell probed names from
// others.
void PutNeededRows(std::string& out, const NeededRows& rows);
NeededRows TakeNeededRows(Decoder& in);

}  // namespace firn
