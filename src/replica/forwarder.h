// SPDX-License-Identifier: Apache-2.0
// Forwards client commands to the leader and relays the replies. A command runs at most once, even
// if the network duplicates or delays it: it names a term, and that term's leader, which is a
// single run of a single node, remembers what it has accepted. The status is kUnknown if no reply
// arrives before the timeout, or shortly after the leader is lost.
//
// Runs on the driver's thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "raft/types.h"
#include "replica/accepted_commands.h"
#include "replica/types/command.h"
#include "replica/types/peer_message.h"
#include "replica/types/requests.h"

namespace firn {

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
  // `boot` is DriverConfig::boot, and `start_term` the term at startup.
  Forwarder(PeerSender& peers, std::uint64_t boot, Term start_term)
      : peers_(peers), boot_(boot), start_term_(start_term) {}
  ~Forwarder();
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  // Commands that were sent before `term`, or to the `unreachable` node, time out early unless that
  // leader still replies.
  void ExpireSoon(Term term, NodeId unreachable = {});

  // Repeats the commands that await this peer's reply, and the latest replies to it. It ignores
  // those that it already has.
  void Resend(NodeId peer);

  // Copies the command.
  void Send(const Command& command, Term term, NodeId leader, CommandWaiter& waiter);
  struct Accepted {
    Command command;
    CommandCallback reply;  // Keeps the command's views alive.
  };
  // Returns the command to submit, if it is new and this node leads in its term. Otherwise it
  // replies, unless the command duplicates one that gets its own reply.
  std::optional<Accepted> Receive(NodeId from, std::string_view bytes, Term leading);
  void ReceiveReply(std::string_view bytes);
  void Tick();

 private:
  struct Waiting {
    CommandWaiter* waiter = nullptr;
    Term term;
    PeerMessage message;
    std::uint64_t bytes = 0;
    std::uint64_t ticks_left = 0;
  };

  void Complete(std::uint64_t number, const CommandReply& reply);

  bool HasRoomFor(std::uint64_t bytes) const;
  void SendReply(NodeId to, const ForwardId& id, const CommandReply& reply, bool is_urgent = false);

  PeerSender& peers_;
  const std::uint64_t boot_;
  const Term start_term_;
  std::uint64_t numbers_ = 0;
  std::map<std::uint64_t, Waiting> waiting_;
  std::uint64_t waiting_bytes_ = 0;
  std::uint64_t oversized_bytes_ = 0;  // Of the one command that exceeds the limit by itself.
  // Commands accepted as leader of this term. Kept until the node leads in another.
  Term accepted_term_;
  AcceptedCommands accepted_;
  std::deque<PeerMessage> recent_replies_;
  std::size_t recent_reply_bytes_ = 0;
};

}  // namespace firn
