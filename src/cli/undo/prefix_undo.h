// SPDX-License-Identifier: Apache-2.0
//
// Brings past keys back into a directory, or into a running cluster through one API, a batch at a
// time. Each write to a cluster is guarded by a comparison, so an undo never overwrites a write
// that it has not seen, and repeating it is harmless. Requests carry the caller's credentials, so
// roles apply. Not thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cli/common/json_output.h"
#include "cli/common/strict_flag.h"
#include "cli/store/client_command.h"
#include "cli/store/store.h"
#include "etcd/row_reader.h"

namespace firn {

class StoreView;

}  // namespace firn

namespace firn::cli {

// A keyspace as the archive has it. The default one has no name.
struct PastKeyspace {
  std::string name{};
  std::uint32_t number = 0;  // Only an undo in a cluster needs the number.
  KeyspaceOptions options{};
};

// The archived state of a cluster, for either API.
struct PastCluster {
  const StoreView& view;
  const etcd::RowReader& etcd_rows;
  // Unlike the view's, it includes the jumps of the clocks since then.
  std::chrono::milliseconds wall_offset;
};

struct UndoOptions {
  const StrictFlag& strict;
  std::string prefix;
  PastKeyspace keyspace{};
  bool overwrites = false;
  bool includes_expired = false;
  bool is_dry_run = false;
};

struct UndoKey {
  enum class Fate : std::uint8_t {
    kRecreate,  // It is missing now.
    kRevert,    // It has another value, expiry or lease now.
    kUnchanged,
    kChanged,     // It has another value, expiry or lease now, which stays.
    kLeaseEnded,  // It is not written, because its former lease has ended.
    kTooLarge,    // It exceeds the cluster's limits.
  };
  static constexpr std::size_t kFates = 6;

  bool is_to_write() const { return fate == Fate::kRecreate || fate == Fate::kRevert; }

  // These four fields come from the archive.
  std::string key;
  std::string value;
  std::int64_t lease = 0;
  std::optional<std::chrono::system_clock::time_point> expires{};

  Fate fate = Fate::kRecreate;
  std::uint64_t live_revision = 0;  // 0 if the key is missing.
  bool has_lost_lease = false;
};

class PrefixUndo {
 public:
  enum class Api : std::uint8_t { kFirn, kEtcd, kDirectory };
  using Connect = std::function<client::Reply<std::unique_ptr<Store>>()>;

  // `connect` is called only if there is something to restore in this API.
  PrefixUndo(const ClientContext& context, UndoOptions options, Api api, Connect connect)
      : context_(context), options_(std::move(options)), api_(api), connect_(std::move(connect)) {}

  // Reads the keys from `past`. A dry run prints those that differ from the cluster's.
  Outcome Run(const PastCluster& past);
  Outcome Run(const Database& past);  // For a directory.
  // Closes the store that `connect` has returned, if any.
  client::Reply<Done> Close() { return live_ != nullptr ? live_->Close() : Done{}; }

  std::uint64_t keys() const;
  std::uint64_t count(UndoKey::Fate fate) const { return counts_[static_cast<std::size_t>(fate)]; }
  const char* api_name() const;
  // Returns true if the undo has recreated the keyspace or reverted its options, or a dry run
  // would.
  bool restores_keyspace() const { return keyspace_fate_ != KeyspaceFate::kKeep; }
  // These describe what has been done so far.
  std::string Summary() const;
  JsonObject SummaryJson() const;

 private:
  enum class KeyspaceFate : std::uint8_t { kKeep, kRecreate, kRevertOptions };

  bool covers_named_keyspace() const {
    return !options_.keyspace.name.empty() && options_.prefix.empty();
  }

  // Fills `batch_` from key `from` on. Returns the key to go on from, or "" after the last.
  using BatchReader = std::function<Result<std::string>(const std::string& from)>;
  Outcome RunBatches(const BatchReader& read);
  Result<std::string> ReadDirectoryBatch(const Database& past, const std::string& from);
  Result<std::string> ReadFirnBatch(const PastCluster& past, const std::string& from);
  Result<std::string> ReadEtcdBatch(const etcd::RowReader& past, const std::string& from);
  client::Reply<Done> OpenLive();
  client::Reply<KeyspaceFate> DecideKeyspace();
  client::Reply<Done> RunBatch(std::span<UndoKey> batch);
  client::Reply<Done> Decide(UndoKey& key, const std::optional<StoredValue>& live);
  client::Reply<bool> HasChanged(const UndoKey& key, const StoredValue& live);
  client::Reply<bool> HasLease(std::int64_t lease);
  client::Reply<Done> WriteBack(std::span<UndoKey> batch);
  void Record(const UndoKey& key);

  const ClientContext& context_;
  const UndoOptions options_;
  const Api api_;
  const Connect connect_;
  std::unique_ptr<Store> live_;
  KeyspaceFate keyspace_fate_ = KeyspaceFate::kKeep;
  std::vector<UndoKey> batch_;
  std::unordered_map<std::int64_t, bool> leases_;  // Whether each still exists.
  std::array<std::uint64_t, UndoKey::kFates> counts_{};
  std::uint64_t leases_kept_ = 0;  // These count written keys.
  std::uint64_t leases_dropped_ = 0;
};

}  // namespace firn::cli
