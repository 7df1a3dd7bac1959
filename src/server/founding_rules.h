// SPDX-License-Identifier: Apache-2.0
//
// Whether a node with a new directory founds a cluster, joins one, or waits, after it has asked the
// addresses of --join (docs/decisions/0027-the-first-of-a-list-founds.md). All nodes may be given
// the same list: only the first of it ever founds, so that there are never two clusters, and it
// does not while anybody there belongs to one, so that a lost disk is no new beginning. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "firn/result.h"

namespace firn::server {

// --- Founding rules.

// What came of asking one address.
struct ProbeResult {
  enum class Kind {
    kNobody,   // No answer.
    kSelf,     // The asking node itself.
    kWaiting,  // A node with a new directory too.
    kMember,   // Of some cluster; or somebody who refuses to say.
  };

  std::string address;
  Kind kind = Kind::kNobody;
  std::uint64_t cluster = 0;  // Of a member that says so.
  std::string directory{};    // Of a waiting one, and whom it asks.
  std::vector<std::string> awaited_addresses{};
};

enum class BootstrapDecision {
  kWait,
  kFound,
  kJoin,
};

// `met` in the order of the list. `is_patience_over`: the same was seen for as long as nodes may
// take to answer.
BootstrapDecision Decide(const std::vector<ProbeResult>& met, const std::string& directory,
                         bool is_patience_over);

// "a:1,b:1" as two addresses; blanks around them are passed over.
std::vector<std::string> SplitAddresses(const std::string& list);

// --- Join file.
//
// A node that joins a cluster is known there by the random id of its data directory before it has
// one. JOIN remembers that id, and the addresses that were advertised, from the first attempt on,
// so that one that was cut short is repeated as the same node; it is deleted when the node has all
// it asked for. ADDRESSES remembers the ports of a node that takes free ones, so that others find
// it again.
//
// Both are small text files, "name value" a line, written in one piece.

struct JoinAttempt {
  std::uint64_t directory = 0;
  std::string through;         // The node that is asked.
  std::string client_address;  // What was told of this one.
  std::string peer_address;

  friend bool operator==(const JoinAttempt&, const JoinAttempt&) = default;
};

// Nothing when there is none; kCorruption names the file.
Result<std::optional<JoinAttempt>> ReadJoinFile(const std::string& directory);
// Replaces one that is there; makes the directory when missing. Durable.
Result<void> WriteJoinFile(const std::string& directory, const JoinAttempt& attempt);
Result<void> DeleteJoinFile(const std::string& directory);

struct BoundAddresses {
  std::string client;
  std::string peer;
  std::string http;
  std::string etcd{};

  friend bool operator==(const BoundAddresses&, const BoundAddresses&) = default;
};
// What is not there or not understood is empty: it only serves to take the same ports again.
BoundAddresses ReadAddressesFile(const std::string& directory);
// The same; without any, those that an attempt to join has told.
Result<BoundAddresses> FormerAddresses(const std::string& directory);
Result<void> WriteAddressesFile(const std::string& directory, const BoundAddresses& addresses);

// `address` with the port that was `bound` before, if it asks for any; else as it is.
std::string WithFormerPort(const std::string& address, const std::string& bound);
// What others are told: the address that is advertised, else the one that is bound.
std::string AdvertisedOr(const std::string& advertised, const std::string& bound);

}  // namespace firn::server
