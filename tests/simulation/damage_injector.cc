// SPDX-License-Identifier: Apache-2.0
#include "simulation/damage_injector.h"

#include <algorithm>
#include <array>

#include "replica/damage_testing.h"

namespace firn::simulation {

void DamageInjector::Strike(TestReplica& node, std::size_t victims_max) {
  if (!victims_.contains(node.host()) && victims_.size() >= victims_max &&
      CountVictims() >= victims_max) {
    return;
  }
  Victim& victim = victims_[node.host()];
  for (std::uint64_t files = random_.OneIn(3) ? 2 + random_.Below(2) : 1; files > 0; --files) {
    DamageFile(node, victim);
  }
}

void DamageInjector::StrikeLog(TestReplica& node) {
  victims_.try_emplace(node.host());
  for (const std::string& path : FilesOf(node, ".wal")) {
    TruncateFile(node, path, (ContentOf(node, path).find_last_not_of('\0') + 1) / 2);
  }
  description_ +=
      "\n  " + NodeLabel(node.id()) + ": the log is cut in step " + std::to_string(cluster_.now());
}

void DamageInjector::StrikeTables(TestReplica& node) {
  victims_[node.host()].has_damaged_table = true;
  for (const std::string& path : FilesOf(node, "/store-")) {
    if (path.ends_with(".sst") && !ContentOf(node, path).empty()) {
      FlipBit(node, path, 0);
    }
  }
  description_ += "\n  " + NodeLabel(node.id()) + ": all tables are damaged in step " +
                  std::to_string(cluster_.now());
}

void DamageInjector::DamageFile(TestReplica& node, Victim& victim) {
  constexpr std::array kKinds = {".wal", ".wal",     ".wal",  "VOTE",     "VOTE",        ".sst",
                                 ".sst", "MANIFEST", "SUPER", "IDENTITY", "checkpoint-", "/node"};
  const std::string kind = kKinds[random_.Below(kKinds.size())];
  const std::vector<std::string> paths = FilesOf(node, kind);
  if (paths.empty()) {
    return;
  }
  const std::string& path = random_.OneIn(2) ? paths.back() : paths[random_.Below(paths.size())];
  if (!victim.spared.empty() && path.ends_with(victim.spared)) {
    return;
  }
  if (path.ends_with("VOTE") || path.ends_with("IDENTITY")) {
    victim.spared = path.ends_with("VOTE") ? "IDENTITY" : "VOTE";
  }
  victim.has_damaged_table |= path.ends_with(".sst") || path.ends_with(".blob");
  // Most of a segment or a slot is zeros, and the end of what is written matters most.
  const std::string content = ContentOf(node, path);
  const std::uint64_t used = content.find_last_not_of('\0') + 1;
  // A start rebuilds a spare segment, so TestReplica::IsIntact would miss its damage.
  if (node.is_up() && used == 0 && path.ends_with(".wal")) {
    return;
  }
  const std::uint64_t span = random_.OneIn(2) ? std::min<std::uint64_t>(used, 200) : used;
  const std::uint64_t offset = used == 0 ? 0 : used - 1 - random_.Below(span);
  std::string way = "deleted";
  if (used == 0 || random_.OneIn(4)) {
    DeleteFile(node, path);
  } else if (random_.OneIn(3)) {
    way = "truncated";
    TruncateFile(node, path, random_.OneIn(4) ? 0 : offset);
  } else {
    way = "flipped";
    FlipBit(node, path, offset, static_cast<int>(random_.Below(8)));
  }
  ++counts_[kind + " " + way];
  description_ += "\n  " + NodeLabel(node.id()) + ": " + path + " " + way + " @" +
                  std::to_string(offset) + " in step " + std::to_string(cluster_.now()) +
                  (node.is_up() ? "" : ", while down");
}

std::size_t DamageInjector::CountVictims() {
  std::erase_if(victims_, [this](const auto& victim) {
    TestReplica& node = cluster_.node(victim.first.value);
    if (victim.second.has_damaged_table && node.is_up() && node.scheduler().pending() > 0) {
      return false;
    }
    node.may_be_damaged =
        !node.IsIntact([&](NodeSetup& copy) { archives_.AttachCopy(node, copy); });
    if (!node.may_be_damaged) {
      description_ +=
          "\n  " + NodeLabel(node.id()) + " is intact in step " + std::to_string(cluster_.now());
    }
    return !node.may_be_damaged;
  });
  return victims_.size();
}

}  // namespace firn::simulation
