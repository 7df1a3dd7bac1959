// SPDX-License-Identifier: Apache-2.0
//
// What all handles of one open cluster share. Thread-safe. It has no lock, so a forked child can
// use it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/task.h"
#include "db/remote/connection.h"
#include "db/remote/in_flight.h"
#include "db/remote/process_mirror.h"
#include "db/write/database_identity.h"
#include "db/write/keyspaces.h"
#include "firn/event.h"

namespace firn::remote {

// Writes only if the keyspace is missing or has other options.
Result<Keyspaces::Reference> OpenKeyspaceOn(Connection& connection, std::string_view name,
                                            bool may_create, const KeyspaceOptions& options);

class RemoteDatabase {
 public:
  struct Setup {
    std::shared_ptr<Connection> connection;
    std::shared_ptr<const Clock> clock = std::make_shared<MonotonicClock>();
    Keyspaces::Reference root{};
    bool is_read_only = false;
    std::function<void(const Event&)> on_event{};
    std::optional<MirrorSetup> mirror{};
  };
  explicit RemoteDatabase(Setup setup);

  Connection& connection() const { return *setup_.connection; }
  const Clock& clock() const { return *setup_.clock; }
  // The keyspace that the URL names, or null. Only the handle that the open returned has this
  // object, even if another handle has the same keyspace.
  const Keyspaces::Reference& root() const { return setup_.root; }
  const void* identity() const { return identity_; }
  // Both are null unless the URL asks for a mirror. The first call in a process starts it.
  MirrorKeeper* mirror_keeper() const { return mirror_ != nullptr ? &mirror_->keeper() : nullptr; }
  Mirror* mirror() const { return mirror_ != nullptr ? &mirror_->keeper().mirror() : nullptr; }

  Result<void> CheckOpen() const;
  void Close();
  void Report(const Event& event) const;

  // Always asks the cluster, because another client may have dropped the keyspace.
  Result<Keyspaces::Reference> OpenKeyspace(std::string_view name,
                                            const KeyspaceOptions& options) const;
  Task<bool> HasKeyspace(KeyspaceId keyspace) const;
  Result<void> DropKeyspace(std::string_view name) const;

  // `early`, unless it is null, has started the same request.
  Task<ReadResponse> Read(const ReadRequest& request,
                          InFlight<ReadResponse>* early = nullptr) const;
  Task<void> Write(std::vector<Mutation> mutations, WriteOptions options) const;
  // Returns the sum. The keyspace's name and the key must outlive the task.
  Task<std::int64_t> Increment(KeyspaceId keyspace, std::string_view key, std::int64_t number,
                               WriteOptions options) const;
  // Like Write, and returns the sum of each mutation that asks for it.
  Task<std::vector<std::int64_t>> WriteForSums(std::vector<Mutation> mutations,
                                               WriteOptions options) const;
  Task<CommitResponse> Commit(const CommitRequest& request) const;
  Result<WriteOutcome> Settle(std::string_view write_id) const;
  // The next read sees every write that was acknowledged before this call.
  void CatchUp() const;

 private:
  Result<void> CheckWritable() const;

  const Setup setup_;
  const void* const identity_ = NewDatabaseIdentity();
  std::atomic<bool> is_closed_{false};
  const std::unique_ptr<ProcessMirror> mirror_;
};

}  // namespace firn::remote
