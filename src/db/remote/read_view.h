// SPDX-License-Identifier: Apache-2.0
//
// One state of a cluster: that at the first read. A snapshot on one member keeps it for later
// reads. Thread-safe, except for Open.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "db/read/read_mode.h"
#include "db/read/scan_bounds.h"
#include "db/remote/hold.h"
#include "db/remote/kept_rows.h"
#include "db/remote/mirror_view.h"
#include "db/remote/page.h"
#include "db/remote/remote_database.h"

namespace firn::remote {

using Values = std::vector<std::optional<std::string>>;

// A page that was requested before a scan needs it.
struct EarlyPage {
  ScanBounds bounds;
  ReadRequest request{};  // It refers to `bounds`.
  InFlight<ReadResponse> read{};
};

class ReadView {
 public:
  // A view for a single job opens a snapshot only if the job needs a second request.
  // Only that of a transaction keeps its rows: a program may hold many snapshots for a long time,
  // and a member keeps one only as long as it is read.
  // A tentative transaction may read an old state from the mirror. Unless it commits with checks,
  // it must call Validate.
  enum class Use : std::uint8_t { kSingleJob, kSnapshot, kTransaction, kTentativeTransaction };

  ReadView(std::shared_ptr<RemoteDatabase> database, Use use, std::shared_ptr<Hold> hold = nullptr);

  // Fixes the state, unless a read has. If that fails, so does every read.
  Task<void> Open();
  // See ReadRequest::can_restart. Call it before the first read.
  void AllowRestart() { can_restart_ = true; }
  // Takes a result of PageRequestFor. A kept page may have another size, and exceed the span. A new
  // one may overlap kept rows, because to read around them would cost round trips.
  // `early`, unless it is null, has asked for the same page.
  Task<std::shared_ptr<const Page>> ReadPage(ReadRequest request, EarlyPage* early);
  // Sends the request of `page`. Returns false if that is needless or impossible.
  bool StartEarly(EarlyPage& page);
  Task<Values> MultiGet(KeyspaceId keyspace, std::span<const std::string_view> keys, ReadMode mode);
  Task<std::uint64_t> Count(KeyspaceId keyspace, ScanBounds bounds);
  // Asks the cluster whether tentative reads are still current. If not, the view is lost.
  Task<void> Validate();

  // Fails if Open did, and in a forked child.
  Result<void> status() const;
  bool is_inherited() const { return mark_.is_inherited(); }
  bool is_lost() const { return is_lost_; }
  const RemoteDatabase& database() const { return *database_; }
  // Empty until a read has opened the snapshot, or was tentative.
  ReadPoint point() const;
  // These are empty until a read has opened the snapshot.
  ServerSnapshot* snapshot() const { return has_snapshot_ ? snapshot_.get() : nullptr; }
  std::optional<std::chrono::nanoseconds> opened_at() const {
    return has_snapshot_ ? std::optional(opened_at_) : std::nullopt;
  }

 private:
  // All queries must be in one keyspace.
  Task<ReadResponse> Read(ReadRequest& request, EarlyPage* early = nullptr);
  Task<Values> FetchKeys(KeyspaceId keyspace, std::span<const std::string_view> keys,
                         ReadMode mode);
  Task<Values> FetchUnknownKeys(KeyspaceId keyspace, std::span<const std::string_view> keys,
                                ReadMode mode);
  std::shared_ptr<const Page> FindKeptPage(const Query& query);
  // Returns false if another thread or a signal handler has fixed the state meanwhile.
  Result<bool> AdoptState(const ReadResponse& response);
  Error LoseTentativeReads();
  bool keeps_rows() const {
    return use_ == Use::kTransaction || use_ == Use::kTentativeTransaction;
  }

  const std::shared_ptr<RemoteDatabase> database_;
  const Use use_;
  const std::shared_ptr<Hold> hold_;
  const ProcessMark mark_;
  bool can_restart_ = false;
  Result<void> status_;
  Mutex adoption_mutex_;
  std::atomic<bool> has_snapshot_{false};  // The next three are constant once it is set.
  ReadPoint point_;
  std::shared_ptr<ServerSnapshot> snapshot_;
  std::chrono::nanoseconds opened_at_{0};
  std::atomic<bool> is_lost_{false};
  KeptRows kept_;
  std::optional<MirrorView> mirrored_;
};

// Returns the snapshot's view, or a new one for a single job if it is null.
Result<std::shared_ptr<ReadView>> ViewFor(const std::shared_ptr<RemoteDatabase>& database,
                                          const Snapshot* snapshot);

// These two run on that view. Unless the caller chose the snapshot, a loss starts them again.
Task<Values> MultiGetOn(const std::shared_ptr<RemoteDatabase>& database, const Snapshot* snapshot,
                        KeyspaceId keyspace, std::span<const std::string_view> keys, ReadMode mode);
Task<std::uint64_t> CountOn(const std::shared_ptr<RemoteDatabase>& database, KeyspaceId keyspace,
                            const ScanOptions& range);

}  // namespace firn::remote
