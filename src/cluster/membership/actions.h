// SPDX-License-Identifier: Apache-2.0
//
// The output of the membership machine. An action that names an outcome has an id, and the machine
// expects exactly one event::Completed with both.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "cluster/membership/calls.h"
#include "cluster/membership/progress.h"
#include "net/log.h"
#include "replica/state/replica_state.h"

namespace firn::cluster {

namespace action {

// Until the replica starts, answers every call on the port with `reply`, if there is one. The peer
// port also reports claims. A repetition replaces the reply. Outcome: Result<void>.
struct OpenPort {
  Port port = Port::kPeer;
  Identity identity{};
  std::optional<PeerReply> reply{};
};
struct ClosePeerPort {};

// Atomically and durably replaces a file of the node, or deletes it. Outcome: Result<void>.
struct StoreFile {
  std::string_view name;
  std::optional<std::string> content;
};

// Outcome: Result<void>.
struct Create {
  Identity identity;
  ReplicaState initial;
  bool converts_etcd = false;
};

// Replica::Read. Outcome: CommandStatus.
struct ReadBarrier {};
// Replica::ChangeMembership. Outcome: MembershipReply.
struct Propose {
  MembershipRequest request;
};
// Starts an election without waiting for the timeout.
struct Campaign {};
// Replica::AllowNewestLevel.
struct AllowNewestLevel {};

// Tells the transport of another address at which a member responds.
struct Suggest {
  NodeId member;
  std::string address;
};

// Lets the transport accept an event::UnregisteredDialler.
struct Approve {
  NodeId node;
  std::string address;
};

// Ends an event::Requested or an event::HolderRequested.
struct Reply {
  std::uint64_t request = 0;
  MembershipReply reply;
  std::optional<Holder> holder{};
};

struct Log {
  net::LogLevel level = net::LogLevel::kInfo;
  std::string line;
};

}  // namespace action

struct Action {
  // The outcome of a Call is a Result<PeerReply>. Progress is a report to the owner.
  using What = std::variant<Call, Progress, action::OpenPort, action::ClosePeerPort,
                            action::StoreFile, action::Create, action::ReadBarrier, action::Propose,
                            action::Campaign, action::AllowNewestLevel, action::Suggest,
                            action::Approve, action::Reply, action::Log>;

  What what;
  std::uint64_t id = 0;
};

}  // namespace firn::cluster
