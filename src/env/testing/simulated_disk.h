// SPDX-License-Identifier: Apache-2.0
//
// The disk of a simulated machine, which outlives its processes. A crash can strike between two
// steps of a test, or inside a write. The crashed process cannot be unwound, so it runs on until
// its owner destroys it, but on files that no longer belong to the disk. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/random.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/memory_file_system.h"

namespace firn {

enum class CrashKind : std::uint8_t { kKill, kPowerLoss };

struct PlannedCrash {
  CrashKind kind = CrashKind::kKill;
  std::string name_part{};  // Counts only the operations whose path contains it.
  std::uint64_t nth = 1;    // Of the operations that change the disk.
  std::uint64_t seed = 0;
};

class SimulatedDisk {
 public:
  SimulatedDisk() = default;
  SimulatedDisk(const SimulatedDisk&) = delete;
  SimulatedDisk& operator=(const SimulatedDisk&) = delete;

  // Gives a new process its files, without faults. The previous process must be gone.
  void Mount();
  void Crash(CrashKind kind, Random& random);
  // Replaces the hook of files().
  void PlanCrash(const PlannedCrash& plan);
  void Replace(std::shared_ptr<MemoryFileSystem> content) { content_ = std::move(content); }

  const std::shared_ptr<FaultyFileSystem>& files() const { return files_; }
  MemoryFileSystem& content() const { return *content_; }
  bool has_crashed() const { return has_crashed_; }  // Since Mount.
  std::string boot_id() const { return "boot" + std::to_string(power_losses_); }
  std::uint64_t interrupted_writes() const { return interrupted_writes_; }

  std::function<void()> on_crash;  // Called at that instant. May be null.

 private:
  std::shared_ptr<MemoryFileSystem> content_ = std::make_shared<MemoryFileSystem>();
  std::shared_ptr<FaultyFileSystem> files_;
  bool has_crashed_ = false;
  std::uint64_t operations_left_ = 0;  // Until the planned crash.
  std::uint64_t power_losses_ = 0;
  std::uint64_t interrupted_writes_ = 0;
};

}  // namespace firn
