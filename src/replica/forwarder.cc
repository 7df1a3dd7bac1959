// SPDX-License-Identifier: Apache-2.0
// See docs/internals/protocol/peer.md, "Forwarding". Statuses and codes are sent as their numeric
// values.
#include "replica/forwarder.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "etcd/command.h"
#include "limits/limit.h"

namespace firn {
namespace {

// Commands beyond these limits are rejected, because the transport would drop them silently.
constexpr std::uint64_t kInFlightMax = 10'000;
constexpr std::uint64_t kInFlightBytesMax = std::uint64_t{8} << 20;

// Kept in case a reset loses them: thousands of ordinary replies.
constexpr std::size_t kRecentReplyBytesMax = 128 << 10;

constexpr std::uint64_t kForwardTimeoutTicks = 60;
// The timeout grows with the bytes in flight, which travel to the leader and on to its followers.
constexpr std::uint64_t kForwardedBytesPerTick = 64 << 10;
// Grace period for replies from a former leader.
constexpr std::uint64_t kGraceTicks = 2;

void PutId(std::string& out, const ForwardId& id) {
  PutLittle(out, id.boot);
  PutLittle(out, id.number);
}

ForwardId DecodeId(Decoder& in) {
  return {.boot = in.Little<std::uint64_t>(), .number = in.Little<std::uint64_t>()};
}

Result<Command> OnlyCommand(std::string_view group) {
  std::vector<Command> commands;
  FIRN_TRY(DecodeGroup(group, commands));
  if (commands.size() != 1) {
    return MalformedMessage("forwarded command", group);
  }
  return commands.front();
}

// Leaves the group unchecked.
Result<ForwardedCommand> DecodeEnvelope(std::string_view bytes) {
  Decoder in(bytes);
  ForwardedCommand forwarded{
      .id = DecodeId(in), .term = {in.Varint()}, .group = std::string(in.rest())};
  if (!in.ok()) {
    return MalformedMessage("forwarded command", bytes);
  }
  return forwarded;
}

// The leader counts down a TTL while its control connections work, so renewals must use those.
bool IsUrgent(const Command& command) {
  return command.kind == Command::Kind::kEtcd && etcd::AskLeaseOf(command.operations).has_value();
}

}  // namespace

std::string Encode(const ForwardedCommand& forwarded) {
  std::string out;
  PutId(out, forwarded.id);
  PutVarint(out, forwarded.term.value);
  out += forwarded.group;
  return out;
}

Result<ForwardedCommand> DecodeForwardedCommand(std::string_view bytes) {
  FIRN_TRY_ASSIGN(ForwardedCommand forwarded, DecodeEnvelope(bytes));
  FIRN_TRY(OnlyCommand(forwarded.group));
  return forwarded;
}

std::string Encode(const ForwardedReply& reply) {
  std::string out;
  PutId(out, reply.id);
  out.push_back(static_cast<char>(reply.reply.status));
  out.push_back(static_cast<char>(reply.reply.outcome.code));
  PutVarint(out, reply.reply.outcome.revision);
  out += reply.reply.outcome.details;
  return out;
}

Result<ForwardedReply> DecodeForwardedReply(std::string_view bytes) {
  Decoder in(bytes);
  const ForwardId id = DecodeId(in);
  const auto status = static_cast<CommandStatus>(in.Little<std::uint8_t>());
  const auto code = static_cast<Outcome::Code>(in.Little<std::uint8_t>());
  const std::uint64_t revision = in.Varint();
  if (!in.ok() || status > CommandStatus::kColdRows || status == CommandStatus::kUnfit ||
      code > Outcome::Code::kSumOverflows) {
    return MalformedMessage("forwarded reply", bytes);
  }
  return ForwardedReply{id, {status, {code, revision, std::string(in.rest())}}};
}

Forwarder::~Forwarder() {
  for (const auto& [id, waiting] : waiting_) {
    waiting.waiter->OnReply({.status = CommandStatus::kStopped});
  }
}

// An oversized command travels beside the others. Otherwise steady small writes would starve it.
bool Forwarder::HasRoomFor(std::uint64_t bytes) const {
  return waiting_.size() < kInFlightMax &&
         (bytes > kInFlightBytesMax
              ? oversized_bytes_ == 0
              : waiting_bytes_ - oversized_bytes_ + bytes <= kInFlightBytesMax);
}

void Forwarder::Send(const Command& command, Term term, NodeId leader, CommandWaiter& waiter) {
  const std::uint64_t bytes = command.operations.size() + command.condition.value.size();
  if (!HasRoomFor(bytes)) {
    NoteLimitReached(Limit::kForwardQueue);
    return waiter.OnReply({.status = CommandStatus::kOverloaded});
  }
  waiting_bytes_ += bytes;
  oversized_bytes_ += bytes > kInFlightBytesMax ? bytes : 0;
  GroupBuilder group({});
  group.Add(command);
  const ForwardedCommand forwarded{
      .id = {.boot = boot_, .number = ++numbers_}, .term = term, .group = group.Take()};
  Waiting& waiting = waiting_[forwarded.id.number];
  waiting = {.waiter = &waiter,
             .term = term,
             .message = {PeerMessageKind::kForward, leader, Encode(forwarded), IsUrgent(command)},
             .bytes = bytes,
             .ticks_left = kForwardTimeoutTicks + waiting_bytes_ / kForwardedBytesPerTick};
  peers_.Send(waiting.message);
}

void Forwarder::Resend(NodeId peer) {
  for (const auto& [number, waiting] : waiting_) {
    if (waiting.message.to == peer && waiting.ticks_left > kGraceTicks) {
      peers_.Send(waiting.message);
    }
  }
  // Only once, because a peer that is down is reported again and again.
  for (PeerMessage& reply : std::exchange(recent_replies_, {})) {
    if (reply.to == peer) {
      recent_reply_bytes_ -= reply.bytes.size();
      peers_.Send(reply);
    } else {
      recent_replies_.push_back(std::move(reply));
    }
  }
}

void Forwarder::Complete(std::uint64_t number, const CommandReply& reply) {
  if (const auto waiting = waiting_.extract(number)) {
    const std::uint64_t bytes = waiting.mapped().bytes;
    waiting_bytes_ -= bytes;
    oversized_bytes_ -= bytes > kInFlightBytesMax ? bytes : 0;
    waiting.mapped().waiter->OnReply(reply);
  }
}

std::optional<Forwarder::Accepted> Forwarder::Receive(NodeId from, std::string_view bytes,
                                                      Term leading) {
  // The command is decoded once, where it stays, because that visits each of its operations.
  Result<ForwardedCommand> decoded = DecodeEnvelope(bytes);
  const auto group = std::make_shared<const std::string>(decoded ? std::move(decoded->group) : "");
  const Result<Command> command = OnlyCommand(*group);
  if (!decoded || !command) {
    Decoder in(bytes);
    if (const ForwardId id = DecodeId(in); in.ok()) {
      SendReply(from, id, {.status = CommandStatus::kUnknown});
    }
    return std::nullopt;
  }
  const ForwardId id = decoded->id;
  const Term term = decoded->term;
  using Verdict = AcceptedCommands::Verdict;
  const Verdict verdict = term == accepted_term_ ? accepted_.Classify(id) : Verdict::kNew;
  if (verdict == Verdict::kAccepted) {
    return std::nullopt;  // The original gets the reply.
  }
  if (verdict == Verdict::kTooOld) {
    NoteLimitReached(Limit::kForwardWindow);
    SendReply(from, id, {.status = CommandStatus::kUnknown});
    return std::nullopt;
  }
  if (leading == Term{} || term != leading) {
    // It may be a delayed duplicate from a term of which this run has no record.
    const bool is_new = term == accepted_term_ || term > std::max(accepted_term_, start_term_);
    SendReply(from, id, {.status = is_new ? CommandStatus::kNotLeader : CommandStatus::kUnknown});
    return std::nullopt;
  }
  if (std::exchange(accepted_term_, leading) != leading) {
    accepted_ = {};
  }
  accepted_.RecordAccepted(id);
  return Accepted{
      *command, [this, from, id, group, is_urgent = IsUrgent(*command)](const CommandReply& reply) {
        SendReply(from, id, reply, is_urgent);
      }};
}

void Forwarder::SendReply(NodeId to, const ForwardId& id, const CommandReply& reply,
                          bool is_urgent) {
  ForwardedReply sent{id, reply};
  if (reply.status == CommandStatus::kUnfit) {  // The sender retries with this leader's successor.
    sent.reply.status = CommandStatus::kNotLeader;
  }
  recent_replies_.push_back({PeerMessageKind::kForwardReply, to, Encode(sent), is_urgent});
  peers_.Send(recent_replies_.back());
  recent_replies_.back().is_urgent = false;  // Resend repeats thousands at once.
  recent_reply_bytes_ += recent_replies_.back().bytes.size();
  for (; recent_reply_bytes_ > kRecentReplyBytesMax; recent_replies_.pop_front()) {
    recent_reply_bytes_ -= recent_replies_.front().bytes.size();
  }
}

void Forwarder::ReceiveReply(std::string_view bytes) {
  if (const auto decoded = DecodeForwardedReply(bytes); decoded && decoded->id.boot == boot_) {
    Complete(decoded->id.number, decoded->reply);
  }
}

void Forwarder::ExpireSoon(Term term, NodeId unreachable) {
  for (auto& [number, waiting] : waiting_) {
    if (waiting.term < term || waiting.message.to == unreachable) {
      waiting.ticks_left = std::min(waiting.ticks_left, kGraceTicks);
    }
  }
}

void Forwarder::Tick() {
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    if (auto& [number, waiting] = *next++; --waiting.ticks_left == 0) {
      Complete(number, {.status = CommandStatus::kUnknown});
    }
  }
}

}  // namespace firn
