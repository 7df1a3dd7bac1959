// SPDX-License-Identifier: Apache-2.0
//
// The keys that a command works on: those of an embedded database, of firn.v1 or of etcd's API.
// store_command.h opens a Store from flags.
//
// A Store is not thread-safe, except that Write may run on several threads at once.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/calls/failure.h"
#include "firn/database.h"
#include "firn/result.h"

namespace firn::cli {

using client::Reply;

// The value of a Reply that has none.
struct Done {};

enum class StoreKind : std::uint8_t { kDirectory, kFirn, kEtcd };

// The keys in [start, end). An empty end is unbounded.
struct KeySpan {
  bool is_empty() const { return !end.empty() && end <= start; }

  std::string start{};
  std::string end{};
};

// Maximum age of the data in milliseconds, where 0 is any age. Without one, a read sees every
// acknowledged write. So it does in a directory, and in etcd's API unless any age is allowed.
using Staleness = std::optional<std::uint64_t>;

// A time to live on the store's clock, or kNeverExpires. Without one, the keyspace's applies.
using Ttl = std::optional<std::chrono::milliseconds>;

struct StoredValue {
  std::string value;
  std::uint64_t revision = 0;  // Of the key's last write. A directory has none.
  std::optional<std::chrono::system_clock::time_point>
      expires{};           // Only from GetEach and GetWithExpiry.
  std::int64_t lease = 0;  // Only in etcd's API.
};

using StoredValues = std::vector<std::optional<StoredValue>>;

// The views are valid only during the call that receives or passes the entry.
struct StoreEntry {
  std::string_view key;
  std::string_view value{};
  // Not in etcd's API, nor from a scan of firn.v1's default keyspace.
  std::optional<std::chrono::system_clock::time_point> expires{};
  std::int64_t lease = 0;  // Only in etcd's API.
  bool is_delete = false;  // Only in writes.
  Ttl ttl{};               // For a put without `expires`. Not in etcd's API.
  // For Write in firn.v1: one from CreateKeyspaces. Empty is the selected one.
  std::string_view keyspace{};
};

struct WantedKeyspace {
  std::string name;
  KeyspaceOptions options;
};

struct StoreScan {
  KeySpan keys{};
  std::uint64_t limit = 0;  // 0 is no limit.
  bool reverse = false;
  bool keys_only = false;
  Staleness staleness{};
};

// What one Write may hold, given a server's default settings. A single entry may be larger.
struct BatchLimits {
  std::size_t entries = 0;
  std::size_t bytes = 0;  // Count kEntryOverheadBytes for each entry besides its key and value.
};
inline constexpr std::size_t kEntryOverheadBytes = 32;

// A condition on one key. With neither field, the key must be missing.
struct KeyCondition {
  std::optional<std::string> value{};
  std::optional<std::uint64_t> revision{};  // Invalid for a directory.
};

struct WriteOutcome {
  std::uint64_t revision = 0;           // In a directory, the sequence number.
  bool applied = true;                  // False if a condition failed.
  std::optional<std::uint64_t> keys{};  // How many keys DeleteRange deleted, if known.
};

struct Incremented {
  std::int64_t sum = 0;
  std::uint64_t revision = 0;
};

// A put that applies only if the key's last write has this revision, or with 0 if it is missing.
struct GuardedPut {
  std::string_view key;
  std::string_view value;
  std::int64_t lease = 0;
  std::uint64_t revision = 0;
  std::optional<std::chrono::system_clock::time_point> expires{};  // Not in etcd's API.
  Ttl ttl = kNeverExpires;                                         // As in StoreEntry.
};

// Only etcd's API reports the last two.
enum class PutOutcome : std::uint8_t { kApplied, kKeyChanged, kLeaseEnded, kTooLarge };

class Store {
 public:
  // Returns false to end the scan early.
  using Visitor = std::function<bool(const StoreEntry&)>;

  virtual ~Store() = default;

  virtual StoreKind kind() const = 0;
  virtual BatchLimits batch_limits() const = 0;

  virtual Reply<std::optional<StoredValue>> Get(std::string_view key, Staleness staleness) = 0;
  // For a cluster. A directory tells the expiry in GetEach.
  virtual Reply<std::optional<StoredValue>> GetWithExpiry(std::string_view key,
                                                          Staleness staleness) {
    return Get(key, staleness);
  }
  // Reads one snapshot, a page at a time.
  virtual Reply<Done> Scan(const StoreScan& scan, const Visitor& visit) = 0;
  virtual Reply<std::uint64_t> Count(const KeySpan& keys, Staleness staleness);

  // Applies puts and deletes atomically. The last entry for a key wins. An expiry or a
  // lease that this kind of store cannot keep is kInvalid.
  virtual Reply<WriteOutcome> Write(std::span<const StoreEntry> entries) = 0;
  virtual Reply<WriteOutcome> WriteIf(const KeyCondition& condition, const StoreEntry& entry) = 0;
  // Like Database::Increment. etcd's API returns kInvalid.
  virtual Reply<Incremented> Increment(std::string_view key, std::int64_t number, Ttl ttl);
  // Fails if the server would refuse the put, for example for its size. Changes no key. The
  // keyspace need not exist, and is the default one if the name is empty.
  virtual Reply<Done> CheckPut(const std::string& /*keyspace*/, const StoreEntry&) {
    return Done{};
  }
  // Fails if etcd's API has a quota that does not admit so many more bytes.
  virtual Reply<Done> CheckQuota(std::uint64_t /*bytes*/) { return Done{}; }
  // Atomic, except in a firn.v1 cluster that is too old for it, which deletes batch by batch.
  virtual Reply<WriteOutcome> DeleteRange(const KeySpan& keys) = 0;

  // These handle independent keys in about one round trip, not atomically. The results are in the
  // order of the arguments. A directory needs no guard, because its writer holds the lock.
  virtual Reply<StoredValues> GetEach(std::span<const std::string_view> keys) = 0;
  virtual Reply<std::vector<PutOutcome>> PutEach(std::span<const GuardedPut> puts) = 0;

  // The time by which keys expire, since 1970. It is this machine's unless a cluster tells its own.
  virtual Reply<std::chrono::milliseconds> Now();

  // Only etcd's API has leases; the others return kInvalid. A lease that has ended has no TTL.
  virtual Reply<std::optional<std::chrono::seconds>> LeaseTtl(std::int64_t lease);
  virtual Reply<std::int64_t> GrantLease(std::chrono::seconds ttl);
  // If this fails, the lease ends by itself.
  virtual void RevokeLease(std::int64_t /*lease*/) {}

  // etcd's API has no keyspaces, and returns kInvalid.
  virtual Reply<std::vector<std::string>> ListKeyspaces();
  // The same keyspaces, with their options.
  virtual Reply<std::vector<WantedKeyspace>> DescribeKeyspaces();
  // Switches to a keyspace, or without a name to the default one. A missing one is kNoKeyspace.
  virtual Reply<Done> SelectKeyspace(const std::optional<std::string>& name);
  // A named keyspace must be selected. `expire_after` is always set in the result.
  virtual Reply<KeyspaceOptions> SelectedKeyspaceOptions();
  // Creates the keyspace unless it exists, sets the options that are given, and selects it.
  virtual Reply<Done> CreateKeyspace(const std::string& name, const KeyspaceOptions& options);
  // Like CreateKeyspace, but in parallel, and it selects none. Only for a cluster.
  virtual Reply<Done> CreateKeyspaces(std::span<const WantedKeyspace> keyspaces);
  virtual Reply<Done> DropKeyspace(const std::string& name);
  // Like SelectKeyspace, but returns false if it is missing.
  Reply<bool> SelectKeyspaceIfExists(const std::string& name);

  // Only a directory has these: the keyspace that --keyspace selects, and the whole database.
  virtual Database* keyspace() { return nullptr; }
  virtual Database* database() { return nullptr; }
  // A directory that is opened for reading shows the state at that time, until this is called.
  virtual Reply<Done> CatchUp() { return Done{}; }

  // A directory syncs each write before it returns, unless syncs are deferred. Ending that state
  // syncs the writes so far.
  virtual Reply<Done> DeferSyncs(bool /*defers*/) { return Done{}; }

  // Syncs a directory's writes, and reports what the destructor would ignore.
  virtual Reply<Done> Close() { return Done{}; }
};

inline client::Failure InvalidRequest(std::string text) {
  return {client::FailureKind::kInvalid, std::move(text)};
}

// Converts an error of the engine. The context is error.Describe().
client::Failure AsFailure(const Error& error);

template <typename T>
Reply<T> AsReply(Result<T> result) {
  return result ? Reply<T>(*std::move(result)) : AsFailure(result.error());
}

inline Reply<Done> AsReply(const Result<void>& result) {
  return result ? Reply<Done>(Done{}) : AsFailure(result.error());
}

}  // namespace firn::cli
