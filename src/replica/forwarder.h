// SPDX-License-Identifier: Apache-2.0
// Forwards client commands to the leader and relays the replies. A command runs at most once, even
// if the network duplicates or delays it: it names a term, and that term's leader, which is a
// single run of a single node, remembers what it has accepted. The status is kUnknown if no reply
// arrives before the timeout, or shortly after the leader is lost.
//
// Runs on the driver's thread.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "raft/types.h"
#include "replica/command.h"
#include "replica/requests.h"

namespace firn {

// Identifies a forwarded command. Never reused.
struct ForwardId {
  std::uint64_t boot = 0;    // Identifies the sender's run.
  std::uint64_t number = 0;  // Increases within that run.

  friend auto operator<=>(const ForwardId&, const ForwardId&) = default;
};

struct ForwardedCommand {
  ForwardId id;
  Term term;          // Only this term's leader may run it.
  std::string group;  // The command, as a group of one.

  friend bool operator==(const ForwardedCommand&, const ForwardedCommand&) = default;
};
std::string Encode(const ForwardedCommand& forwarded);
// kCorruption if malformed or the group does not have exactly one command; kUnsupported.
Result<ForwardedCommand> DecodeForwardedCommand(std::string_view bytes);

struct ForwardedReply {
  ForwardId id;
  CommandReply reply;

  friend bool operator==(const ForwardedReply&, const ForwardedReply&) = default;
};
std::string Encode(const ForwardedReply& reply);
Result<ForwardedReply> DecodeForwardedReply(std::string_view bytes);

class Forwarder {
 public:
  using Reply = std::function<void(const CommandReply&)>;
  using Submit = std::function<void(const Command&, Reply)>;
  struct Setup {
    PeerSender& peers;
    std::uint64_t boot = 0;  // DriverConfig::boot.
    Term born{};             // The term at startup.
    std::uint64_t timeout_ticks = 60;
    // Limits on commands in flight. Any more are rejected, because the transport would drop them
    // silently.
    std::uint64_t waiting_max = 10'000;
    std::uint64_t waiting_bytes_max = std::uint64_t{8} << 20;
  };

  explicit Forwarder(const Setup& setup) : setup_(setup) {}
  ~Forwarder();
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // Call when a node is unreachable or a new term begins. Commands sent to the former leader then
  // time out early, unless it still replies.
  void AbortPending(NodeId leader);
  void AbortPendingBefore(Term term);

  // Copies the command.
  void Send(const Command& command, Term term, NodeId leader, Reply reply);
  // Passes a forwarded command to `submit` if this node leads in the command's term.
  void Receive(NodeId from, std::string_view bytes, Term leading, const Submit& submit);
  void ReceiveReply(std::string_view bytes);
  void Tick();

 private:
  struct Waiting {
    Reply reply;
    Term term;
    NodeId leader;
    std::uint64_t bytes = 0;
    std::uint64_t ticks = 0;
  };

  void Hasten(Waiting& waiting) const;
  // Removes the command and returns its callback.
  Reply Release(std::map<std::uint64_t, Waiting>::iterator& waiting);

  // The numbers accepted from one run of a sender. All below `floor` count as accepted.
  struct Window {
    std::uint64_t floor = 0;
    std::set<std::uint64_t> taken;
  };

  bool Take(const ForwardId& id);
  bool WasTaken(const ForwardId& id) const;
  std::optional<CommandStatus> StatusOfLate(const ForwardId& id, Term term) const;
  void Answer(NodeId to, const ForwardId& id, const CommandReply& reply);

  const Setup setup_;
  std::uint64_t numbers_ = 0;
  std::map<std::uint64_t, Waiting> waiting_;
  std::uint64_t waiting_bytes_ = 0;
  // Commands accepted as leader of this term. Kept until the node leads in another.
  Term taken_term_;
  std::map<std::uint64_t, Window> windows_;  // By boot.
};

}  // namespace firn
