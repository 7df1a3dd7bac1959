// SPDX-License-Identifier: Apache-2.0
//
// The etcd commands in the replicated log: how each is encoded, what it does, and the result for
// the node that serves the client. The replication layer treats commands and results as opaque
// bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "etcd/auth.h"
#include "etcd/import.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"

namespace firn::etcd {

struct Grant {
  std::uint64_t lease = 0;
  std::uint64_t seconds = 0;

  friend bool operator==(const Grant&, const Grant&) = default;
};
struct Revoke {
  std::uint64_t lease = 0;
  // Proposed by the leader on expiry, not by a client. The next leader applies this before it
  // renews any lease.
  bool has_expired = false;
  // The sequence at which the leader found the lease expired. A lease granted later under the same
  // ID is left alone. 0 if not recorded, as in groups that are not wide.
  std::uint64_t expired_at = 0;

  friend bool operator==(const Revoke&, const Revoke&) = default;
};
struct Compact {
  std::int64_t revision = 0;

  friend bool operator==(const Compact&, const Compact&) = default;
};
// A query for the leader, which alone tracks lease expiry and answers directly. A no-op in the log.
struct AskLease {
  std::uint64_t lease = 0;
  bool renews = false;  // Resets the lease to its full TTL.

  friend bool operator==(const AskLease&, const AskLease&) = default;
};
// Gives the lease a new sequence, which no earlier AgeLeases covers. Needs cluster level 4.
struct Renew {
  std::uint64_t lease = 0;

  friend bool operator==(const Renew&, const Renew&) = default;
};
// Leaders have served for this long without renewing any lease with at most this sequence.
struct LeaseAge {
  std::uint64_t sequence = 0;
  std::uint64_t idle_ms = 0;

  friend bool operator==(const LeaseAge&, const LeaseAge&) = default;
};
// Replaces the stored ages. Needs cluster level 4.
struct AgeLeases {
  std::vector<LeaseAge> ages;  // Ascending by sequence.

  friend bool operator==(const AgeLeases&, const AgeLeases&) = default;
};
Result<std::vector<LeaseAge>> ReadLeaseAges(const RowReader& rows);
// Publishes a node's own name and client URL.
struct Introduce {
  std::uint64_t node = 0;
  MemberRow member{};

  friend bool operator==(const Introduce&, const Introduce&) = default;
};
// Raises or disarms an alarm. Needs cluster level 1.
struct SetAlarm {
  Alarm alarm;
  bool is_active = true;

  friend bool operator==(const SetAlarm&, const SetAlarm&) = default;
};
Result<std::vector<Alarm>> ReadAlarms(const RowReader& rows);

using Command = std::variant<Txn, Grant, Revoke, Compact, AskLease, Introduce, ChangeAuth, Import,
                             SetAlarm, Renew, AgeLeases>;

// A command and the auth revision at which it was authorized, or 0 if it was not checked.
struct Request {
  Command command;
  std::uint64_t auth_revision = 0;

  friend bool operator==(const Request&, const Request&) = default;
};
std::string Encode(const Command& command, std::uint64_t auth_revision = 0);
// Fails with kCorruption or kUnsupported.
Result<Request> DecodeRequest(std::string_view bytes);

// The length of the longest key, user name or role name that the command may store.
std::size_t LongestStoredKey(const Command& command);
// Whether the command may add keys or leases, and so is subject to the quota and to NOSPACE.
bool ConsumesSpace(const Command& command);
// Whether the command is a range delete, a lease revocation or an import. Cheap.
bool MayDeleteMany(std::string_view command);
bool IsRevoke(std::string_view command);
// Decodes the command only if it is an AskLease. Cheap.
std::optional<AskLease> AskLeaseOf(std::string_view command);

std::string Encode(const TxnResult& result);
Result<TxnResult> DecodeResult(std::string_view bytes);

// The leader's response to AskLease.
struct LeaseAnswer {
  bool exists = false;
  std::uint64_t granted_seconds = 0;
  std::uint64_t remaining_seconds = 0;

  friend bool operator==(const LeaseAnswer&, const LeaseAnswer&) = default;
};
std::string Encode(const LeaseAnswer& answer);
Result<LeaseAnswer> DecodeLeaseAnswer(std::string_view bytes);

// Run applies a command to these rows and this state. Except for transactions, its result has only
// `error` and `revision`. It returns an Error only for storage failures.
struct Place {
  RowStore& rows;
  StoreState& state;
};
Result<TxnResult> Run(const Request& request, const Place& place);

}  // namespace firn::etcd
