// SPDX-License-Identifier: Apache-2.0
//
// A command of etcd's API as it stands in the replicated log, and what the node that has the client
// is told of it. Encoded, both are opaque to what carries them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/coding.h"
#include "etcd/auth.h"
#include "etcd/store.h"
#include "etcd/txn.h"
#include "firn/result.h"

namespace firn::etcd {

// --- Import.
//
// Brings the keys of another store into an empty one, with their revisions: one command has some
// revisions, in order.

struct ImportedKey {
  bool is_delete = false;
  std::string_view key;
  std::uint64_t create_revision = 0;
  std::uint64_t version = 0;
  std::uint64_t lease = 0;
  std::string_view value{};

  friend bool operator==(const ImportedKey&, const ImportedKey&) = default;
};

struct Import {
  struct Revision {
    std::uint64_t number = 0;  // Above all of the store.
    std::vector<ImportedKey> keys;

    friend bool operator==(const Revision&, const Revision&) = default;
  };
  bool begins = false;  // The first of its import: the store has to be empty.
  std::vector<Revision> revisions;
  // After them: states before this one were compacted. 0: nothing is said of that.
  std::uint64_t compacted = 0;

  friend bool operator==(const Import&, const Import&) = default;
};
void Encode(std::string& out, const Import& import);
Result<Import> DecodeImport(Decoder& in);

// kRevisionExists: the store has it already, and nothing was done. kTooManyKeys. Errors are the
// disk's.
Result<TxnError> Run(const Import& import, RowStore& rows, StoreState& state);

// --- Command.

struct Grant {
  std::uint64_t lease = 0;
  std::uint64_t seconds = 0;

  friend bool operator==(const Grant&, const Grant&) = default;
};
struct Revoke {
  std::uint64_t lease = 0;
  // The leader found its time over, and no client asks. Whoever leads next has applied this before
  // it renews anything.
  bool has_expired = false;
  // The moment of the store at which the leader found it expired. A lease granted later under the
  // same ID is left alone. 0: not recorded, as in groups that are not wide.
  std::uint64_t expired_at = 0;

  friend bool operator==(const Revoke&, const Revoke&) = default;
};
struct Compact {
  std::int64_t revision = 0;

  friend bool operator==(const Compact&, const Compact&) = default;
};
// Asked of the leader, which alone knows when leases end. It answers by itself: in the log it
// changes nothing.
struct AskLease {
  std::uint64_t lease = 0;
  bool renews = false;  // It has its whole time again.

  friend bool operator==(const AskLease&, const AskLease&) = default;
};
// How clients of this API reach a node, which it says of itself.
struct Introduce {
  std::uint64_t node = 0;
  MemberRow member{};

  friend bool operator==(const Introduce&, const Introduce&) = default;
};
using Command = std::variant<Txn, Grant, Revoke, Compact, AskLease, Introduce, ChangeAuth, Import>;

// With the revision of users and roles at which it was found to be permitted; 0 where nobody asks.
struct Request {
  Command command;
  std::uint64_t auth_revision = 0;

  friend bool operator==(const Request&, const Request&) = default;
};
std::string Encode(const Command& command, std::uint64_t auth_revision = 0);
// kCorruption, kUnsupported.
Result<Request> DecodeRequest(std::string_view bytes);

// The length of the longest key, user name or role name that the command may store.
std::size_t LongestStoredKey(const Command& command);
// Whether it deletes a range of keys, or those of a lease. Cheap.
bool MayDeleteMany(std::string_view command);
bool IsRevoke(std::string_view command);
// If it is one for the leader alone. Cheap.
std::optional<AskLease> AskLeaseOf(std::string_view command);

std::string Encode(const TxnResult& result);
Result<TxnResult> DecodeResult(std::string_view bytes);

// What a leader says of a lease.
struct LeaseAnswer {
  bool exists = false;
  std::uint64_t granted_seconds = 0;
  std::uint64_t remaining_seconds = 0;

  friend bool operator==(const LeaseAnswer&, const LeaseAnswer&) = default;
};
std::string Encode(const LeaseAnswer& answer);
Result<LeaseAnswer> DecodeLeaseAnswer(std::string_view bytes);

// Carries it out. Of commands but transactions the result has refusal and revision alone. Errors
// are the disk's.
struct Place {
  RowStore& rows;
  StoreState& state;
};
Result<TxnResult> Run(const Request& request, const Place& place);

}  // namespace firn::etcd
