// SPDX-License-Identifier: Apache-2.0
//
// The keys of a running cluster, through either API, as `firn undo` reads and writes them. Every
// request carries the caller's credentials, so users and roles apply. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "cli/store/client_command.h"
#include "cli/store/etcd_connection.h"
#include "cli/store/store.h"

namespace firn::cli {

// What one call may hold: half of what etcd allows in a transaction by default.
inline constexpr std::size_t kUndoBatchKeys = 64;

struct UndoKey {
  enum class Fate : std::uint8_t {
    kRecreate,  // It is missing now.
    kRevert,    // It has another value now.
    kUnchanged,
    kChanged,     // It has another value now, which stays.
    kLeaseEnded,  // It stays as it is.
    kTooLarge,    // For the cluster's limits.
  };
  static constexpr std::size_t kFates = 6;

  bool is_to_write() const { return fate == Fate::kRecreate || fate == Fate::kRevert; }

  // From the archive.
  std::string key;
  std::string value;
  std::int64_t lease = 0;

  Fate fate = Fate::kRecreate;
  std::uint64_t live_revision = 0;  // 0 if the key is missing.
  bool has_lost_lease = false;
};

class LiveKeys {
 public:
  using Keys = std::span<UndoKey* const>;

  virtual ~LiveKeys() = default;

  // Sets each key's revision, and its fate to kRecreate, kUnchanged or kChanged.
  virtual client::Reply<Done> Compare(Keys keys) = 0;
  // Writes each key that is still at its revision, and changes the fate of the others.
  virtual client::Reply<Done> Write(Keys keys) = 0;
  virtual client::Reply<bool> HasLease(std::int64_t /*lease*/) { return false; }

 protected:
  static void NoteLiveValue(UndoKey& key, std::uint64_t revision, const std::string& value) {
    key.live_revision = revision;
    key.fate = value == key.value ? UndoKey::Fate::kUnchanged : UndoKey::Fate::kChanged;
  }
};

// `context` must outlive the result.
std::unique_ptr<LiveKeys> NewFirnKeys(const ClientContext& context);
std::unique_ptr<LiveKeys> NewEtcdKeys(std::unique_ptr<EtcdConnection> connection);

client::Reply<std::uint64_t> AskEtcdClusterId(EtcdConnection& connection);

}  // namespace firn::cli
