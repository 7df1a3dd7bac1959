// SPDX-License-Identifier: Apache-2.0
//
// What the model, crash and fault tests share: small and fast archives, with and without a local
// limit and a key.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "archive/encryption/encryption_testing.h"
#include "archive/format/archive_manifest.h"
#include "base/sanitizers.h"
#include "engine/archive/archive_testing.h"
#include "engine/archive/watched_store_testing.h"
#include "engine/sample_testing.h"

namespace firn::archive_testing {

inline constexpr std::chrono::milliseconds kProofInterval = 20s;
// A proof may have just passed the object, and takes some time itself.
inline constexpr std::chrono::milliseconds kNoticedWithin = kProofInterval + 5s;

struct Variant {
  bool has_limit = false;
  bool has_key = false;

  friend std::ostream& operator<<(std::ostream& out, const Variant& variant) {
    return out << (variant.has_limit ? "Cold" : "Local") << (variant.has_key ? "WithKey" : "");
  }
};

inline std::vector<Variant> Variants() {
  std::vector<Variant> all = {
      {}, {.has_limit = true, .has_key = true}, {.has_limit = true}, {.has_key = true}};
  all.resize(kIsSanitized ? 2 : all.size());
  return all;
}

// The distance between the places at which a test tries a fault.
inline std::size_t PlaceStep() { return IsSample() ? 11 : 1; }

inline void UseKey(TestArchive& machine) {
  machine.wrap_store = [opens =
                            std::make_shared<std::uint64_t>()](std::shared_ptr<ObjectStore> plain) {
    return encryption::WithTestKey(std::move(plain), ++*opens);
  };
}

inline void Configure(TestArchive& machine, const Variant& variant) {
  machine.options.compact_when_idle = false;
  machine.setup.options.local_bytes_max = variant.has_limit ? 64 << 10 : 0;
  machine.setup.options.close_timeout = 3s;
  ArchivePace& pace = machine.setup.pace;
  pace.base_interval = 3s;
  pace.base_log_bytes = 32 << 10;
  pace.pieces_per_flush = 8;
  pace.collection_interval = 10s;
  pace.proof_interval = kProofInterval;
  pace.backlog_memory_bytes = 8 << 10;
  pace.local_bytes_min = 1;
  if (variant.has_key) {
    UseKey(machine);
  }
}

// The watch applies to this open only, and sees the requests before they are encrypted. Its URL
// is appended to that of the store.
inline Result<void> OpenWatched(TestArchive& machine, const StoreWatch& watch) {
  const auto wrap = machine.wrap_store;
  machine.wrap_store = [wrap, watch](std::shared_ptr<ObjectStore> plain) {
    const std::shared_ptr<ObjectStore> store = wrap(std::move(plain));
    StoreWatch own = watch;
    own.url.insert(0, store->Url());
    return std::make_shared<WatchedStore>(store, std::move(own));
  };
  Result<void> opened = machine.Open();
  machine.wrap_store = wrap;
  return opened;
}

inline bool IsHealthy(const ArchiveStatus& status) {
  return !status.error && !status.is_stopped && status.lag == 0ms;
}

// Lets time pass, without a call that would prompt the archive.
inline Result<void> AwaitHealth(TestArchive& machine) {
  for (int second = 0; second < 300; ++second) {
    if (IsHealthy(machine.Status())) {
      return {};
    }
    machine.Run(1s, 1s);
  }
  const ArchiveStatus status = machine.Status();
  return Error{ErrorCode::kUnavailable, "the archive does not recover: " +
                                            (status.error ? status.error->Describe() : "lag")};
}

using DiskAfterCrash = std::function<std::shared_ptr<MemoryFileSystem>()>;

// Crashes before a request or file operation of the background work, or else after `limit`.
inline void CrashAtStep(TestArchive& machine, std::uint64_t step, std::chrono::milliseconds limit,
                        const DiskAfterCrash& copy_disk) {
  std::shared_ptr<MemoryFileSystem> disk;
  std::shared_ptr<FaultyObjectStore> objects;
  std::uint64_t countdown = step;
  const auto count = [&] {
    if (countdown-- == 0) {
      disk = copy_disk();
      objects = machine.store->Clone(step);
    }
  };
  machine.store->SetHook([&](StoreRequest, std::string_view) {
    count();
    return StoreFault::kNone;
  });
  machine.files->SetHook([&](const Operation& operation) {
    if (operation.kind != OperationKind::kRead) {
      count();
    }
  });
  for (count(); disk == nullptr && limit > 0ms; limit -= 250ms) {
    machine.Run(250ms);
  }
  if (disk == nullptr) {
    countdown = 0;
    count();
  }
  machine.Crash(std::move(disk), std::move(objects));
}

// The files whose content the archive's newest base also has: tables, tails and cached chunks.
inline std::vector<std::string> LocalCopiesOf(const TestArchive& machine) {
  ArchiveStore archive(machine.wrap_store(machine.store->Clone()));
  const std::vector<ArchivedFile> files = ReadNewestManifest(archive).value()->base->files;
  std::vector<std::string> names = machine.memory->List(kTestDirectory).value();
  std::erase_if(names, [&files](const std::string& name) {
    return !name.starts_with("ARCHIVE-CACHE") && !name.starts_with("ARCHIVE-TAIL") &&
           std::ranges::none_of(files, [&](const auto& file) { return file.name == name; });
  });
  return names;
}

// In place, so that open files see it. The offset counts modulo the size.
inline void FlipLocalBit(TestArchive& machine, const std::string& name, std::uint64_t offset) {
  const std::string path = JoinPath(kTestDirectory, name);
  const std::string content = ReadWholeFile(*machine.memory, path).value();
  if (!content.empty()) {
    offset %= content.size();
    const auto file = machine.memory->OpenSlotted(path).value();
    file->Write(offset, std::string(1, static_cast<char>(content[offset] ^ 1))).value();
    file->Sync().value();
  }
}

// Overwrites 60 keys in turn, so that there are several bases, and log after the last. Returns the
// synced states, each with its time and sequence.
struct SyncedState {
  ArchivePoint point{};
  Content content{};
};
inline std::vector<SyncedState> WriteHistory(TestArchive& machine) {
  std::vector<SyncedState> states;
  Content model;
  std::uint64_t next = 0;
  EXPECT_TRUE(machine.database.SyncArchive());
  for (const int writes : {60, 30, 1, 1}) {
    for (int count = 0; count < writes; ++count, ++next) {
      const std::string key = KeyOf(next % 60);
      EXPECT_TRUE(machine.database.Put(key, model[key] = NoiseOf(next, 1'500)));
    }
    machine.Run(2s);
    states.push_back({{machine.Now(), machine.database.TakeSnapshot().sequence()}, model});
    machine.Run(2s);
    EXPECT_TRUE(machine.database.SyncArchive());
  }
  return states;
}

}  // namespace firn::archive_testing
