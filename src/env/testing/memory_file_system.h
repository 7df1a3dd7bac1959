// SPDX-License-Identifier: Apache-2.0
//
// Crash simulation on top of the in-memory file system, which can be cloned in its post-crash
// state. A process kill preserves everything that reached the kernel. A power loss preserves synced
// data plus a random subset of the other pages and directory changes.
//
// Clones are independent of the original and its open handles. Thread-safe; a clone may be taken
// while other threads write. WalAppend::kAuto means kMapped. Aborts if a timer task uses it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "env/volatile_file_system.h"

namespace firn {

// The unit in which a power loss tears a log that is written with system calls.
enum class Tear : std::uint8_t { kPages, kSectors };

class MemoryFileSystem final : public VolatileFileSystem {
 public:
  MemoryFileSystem();  // Holds the directories "/" and ".".

  // Returns the state after kill -9. Unsynced data remains unsynced in the clone.
  std::shared_ptr<MemoryFileSystem> CloneAfterKill() const;
  // Likewise, but a log that is between Lend and Commit has a random part of that write.
  std::shared_ptr<MemoryFileSystem> CloneAfterKillInWrite(Random& random) const;
  // Returns the state after a power loss. Each unsynced page (word, for a mapped log) and
  // directory change survives with probability `survival_percent`, which is random by default.
  std::shared_ptr<MemoryFileSystem> CloneAfterPowerLoss(
      Random& random, std::optional<unsigned> survival_percent = std::nullopt,
      Tear tear = Tear::kPages) const;

  // What FreeBytes reports. Not enforced: FaultyFileSystem has quotas.
  void SetFreeBytes(std::uint64_t bytes);
  // Simulates a failed sync on Linux: readers still see the file's unsynced content, but later
  // syncs do not write it.
  void DropUnsynced(const std::string& path);
  // Durably creates or replaces a file. Used to inject corruption.
  void SetContent(const std::string& path, std::string_view content);

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override;
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override;
  Result<void> Delete(const std::string& path) override;
  Result<std::vector<std::string>> List(const std::string& directory) override;
  Result<bool> IsLocked(const std::string& path) override;
  Result<std::uint64_t> FreeBytes(const std::string& path) override;
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend mode) override;
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend mode) override;
  Result<void> CreateDirectory(const std::string& path) override;
  Result<void> DeleteDirectory(const std::string& path) override;
  Result<void> SyncDirectory(const std::string& path) override;

 private:
  // One change of a directory since its last sync; a rename removes and adds at once.
  struct NameChange {
    std::string removed;
    std::string added;
    FilePointer file;  // Null if nothing is added.
  };
  struct Journal {
    Files synced;
    std::vector<NameChange> changes;
  };

  FilePointer NewFile() const override;
  Result<void> SetEntry(const std::string& path, FilePointer file) override FIRN_REQUIRES(*mutex_);
  // Calls `visit(FilePointer&)` for every current, synced or journaled directory entry.
  template <typename Visit>
  void ForEachEntry(Visit visit) FIRN_REQUIRES(*mutex_);
  void SyncJournal(const std::string& directory) FIRN_REQUIRES(*mutex_);

  std::map<std::string, Journal> journals_ FIRN_GUARDED_BY(*mutex_);  // By directory.
};

}  // namespace firn
