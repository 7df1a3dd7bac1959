// SPDX-License-Identifier: Apache-2.0
#include "env/testing/simulated_disk.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>

namespace firn::simulation::simulated_disk_test {
namespace {

// Writes and syncs three sectors. Returns for each what the crash has left: '#' or '.'.
std::set<std::string> ShapesAfter(CrashKind kind, std::uint64_t nth) {
  constexpr std::size_t kSector = 512;
  std::set<std::string> shapes;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SimulatedDisk disk;
    disk.Mount();
    const std::string boot = disk.boot_id();
    const auto log = disk.files()->CreateLog("/log", 4096, WalAppend::kWrite).value();
    log->Sync().value();
    disk.files()->SyncDirectory("/").value();
    disk.PlanCrash({.kind = kind, .nth = nth, .seed = seed});
    std::ranges::fill(log->Lend(0, 3 * kSector).value(), '#');
    log->Commit(0, 3 * kSector).value();
    log->Sync().value();
    EXPECT_TRUE(disk.has_crashed());
    EXPECT_EQ(disk.boot_id() == boot, kind == CrashKind::kKill);
    const std::string content = ReadWholeFile(disk.content(), "/log").value();
    std::string shape;
    for (std::size_t at = 0; at < 3 * kSector; at += kSector) {
      EXPECT_EQ(content.substr(at, kSector), std::string(kSector, content[at]));
      shape += content[at] == '#' ? '#' : '.';
    }
    shapes.insert(shape);
  }
  return shapes;
}

TEST(SimulatedDisk, AKillInsideAWriteLeavesItsFirstSectors) {
  EXPECT_EQ(ShapesAfter(CrashKind::kKill, 1), (std::set<std::string>{"...", "#..", "##."}));
  EXPECT_EQ(ShapesAfter(CrashKind::kKill, 2), std::set<std::string>{"###"});
}

TEST(SimulatedDisk, APowerLossInsideASyncLeavesAnySectors) {
  EXPECT_EQ(ShapesAfter(CrashKind::kPowerLoss, 2).size(), 8u);
}

}  // namespace
}  // namespace firn::simulation::simulated_disk_test
