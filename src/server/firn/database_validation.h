// SPDX-License-Identifier: Apache-2.0
//
// Turns the requests of DatabaseService into commands and plans, which point into them. It never
// looks at the store: only the log may answer a commit with CONFLICT or KEYSPACE_NOT_FOUND, because
// an earlier copy of it may have been applied. Pure functions over untrusted input.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "firn/v1/database.pb.h"
#include "replica/state/change_reader.h"
#include "server/firn/request_checker.h"
#include "server/firn/write_validation.h"

namespace firn::server {

// Every member reads the checked keys again while it applies the commit.
inline constexpr std::uint64_t kCheckedKeysMax = 100'000;
// These mutations cost more than their bytes. Every member reads the key of an append while it
// applies the commit, and keeps a range delete in memory until compactions retire it.
inline constexpr std::uint64_t kCommitAppendsMax = 100'000;
inline constexpr std::uint64_t kCommitRangeDeletesMax = 30'000;
// A session keeps the sums of each of its results.
inline constexpr std::uint64_t kCommitSumsMax = 1'024;

// What those four limits count. It leaves out the mutations of a deferred list.
struct CommitWork {
  static CommitWork Of(const v1::CommitRequest& request);
  CommitWork Plus(const CommitWork& other) const {
    return {checked_keys + other.checked_keys, appends + other.appends,
            range_deletes + other.range_deletes, sums + other.sums};
  }
  bool is_within_limits() const {
    return checked_keys <= kCheckedKeysMax && appends <= kCommitAppendsMax &&
           range_deletes <= kCommitRangeDeletesMax && sums <= kCommitSumsMax;
  }

  std::uint64_t checked_keys = 0;
  std::uint64_t appends = 0;
  std::uint64_t range_deletes = 0;
  std::uint64_t sums = 0;
};

// In an Exchange, the request ID is the call's.
enum class CommitPlace : std::uint8_t { kOwnCall, kInExchange };

// These two also read a deferred list of mutations, which takes too long for an event loop.
WriteOrError Validate(const v1::CommitRequest& request, const Limits& limits,
                      std::uint64_t cluster_id, bool may_have_unknown_fields = true,
                      CommitPlace place = CommitPlace::kOwnCall);
// Refuses a put that would delete its key only because the cluster's wall time, `now`, may be far
// ahead. Calls `time_ahead` only for a time in the past.
std::optional<RpcError> CheckExpiryTimes(const v1::CommitRequest& request, UnixTime now,
                                         const std::function<UnixTime()>& time_ahead);
// Returns the write that the request may need. A list has one without operations.
WriteOrError Validate(const v1::KeyspaceRequest& request, const Limits& limits);

// Checks what concerns the whole call, and leaves each operation to its own validation.
std::optional<RpcError> CheckExchange(const v1::ExchangeRequest& request,
                                      bool may_have_unknown_fields);

struct ChangesPlan {
  PrefixEnds ends;
  ChangeQuery query;
  KeyspaceNames keyspaces;
};
std::optional<RpcError> PlanChanges(const v1::ChangesRequest& request, const Limits& limits,
                                    ChangesPlan& plan);

struct ReadPlan {
  PrefixEnds ends;
  std::vector<Span> spans;  // One for each query.
  KeyspaceNames keyspaces;
  HoldCommand hold;
  KeyspaceNames hold_keyspaces;
  std::unique_ptr<ChangesPlan> changes;  // Null unless the read asks for them.
};
std::optional<RpcError> PlanRead(const v1::ReadRequest& request, const Limits& limits,
                                 ReadPlan& plan, bool may_have_unknown_fields = true);

KeyspaceOptions OptionsOf(const v1::KeyspaceOptions& message);
void SetKeyspaceInfo(std::string_view name, const KeyspaceRow& row, v1::KeyspaceInfo& message);

}  // namespace firn::server
