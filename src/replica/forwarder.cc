// SPDX-License-Identifier: Apache-2.0
// See docs/protocol/peer.md, "Forwarding". Statuses and codes are sent as their numeric values.
#include "replica/forwarder.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/coding.h"

namespace firn {
namespace {

// Limits on the numbers remembered per window, and on the number of windows.
constexpr std::size_t kTakenMax = 16 << 10;
constexpr std::size_t kWindowsMax = 64;

// Grace period for replies from a former leader.
constexpr std::uint64_t kGraceTicks = 2;

void PutId(std::string& out, const ForwardId& id) {
  PutLittle(out, id.boot);
  PutLittle(out, id.number);
}

ForwardId TakeId(Decoder& in) {
  ForwardId id;
  id.boot = in.Little<std::uint64_t>();
  id.number = in.Little<std::uint64_t>();
  return id;
}

Result<Command> OnlyCommand(std::string_view group) {
  std::optional<Command> only;
  std::size_t count = 0;
  FIRN_TRY(VisitGroup(group, [&](const Command& command) -> Result<void> {
    only = command;
    ++count;
    return {};
  }));
  if (count != 1) {
    return Error{ErrorCode::kCorruption,
                 "forwarded: " + std::to_string(count) + " commands instead of one"};
  }
  return *only;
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
  Decoder in(bytes);
  ForwardedCommand forwarded;
  forwarded.id = TakeId(in);
  forwarded.term = {in.Varint()};
  forwarded.group = in.rest();
  if (!in.ok()) {
    return Error{ErrorCode::kCorruption, "forwarded: shorter than its fields"};
  }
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
  ForwardedReply reply;
  reply.id = TakeId(in);
  const std::optional<CommandStatus> status = CommandStatusOf(in.Little<std::uint8_t>());
  const auto code = in.Little<std::uint8_t>();
  reply.reply.outcome.revision = in.Varint();
  reply.reply.outcome.details = in.rest();
  if (!in.ok() || !status || code > static_cast<std::uint8_t>(Outcome::Code::kAuthChanged)) {
    return Error{ErrorCode::kCorruption,
                 "no answer to a forwarded command in " + std::to_string(bytes.size()) + " bytes"};
  }
  reply.reply.status = *status;
  reply.reply.outcome.code = static_cast<Outcome::Code>(code);
  return reply;
}

Forwarder::~Forwarder() {
  for (const auto& [id, waiting] : waiting_) {
    waiting.reply({.status = CommandStatus::kStopped, .outcome = {}});
  }
}

void Forwarder::Send(const Command& command, Term term, NodeId leader, Reply reply) {
  const std::uint64_t bytes = command.operations.size() + command.condition.value.size();
  if (waiting_.size() >= setup_.waiting_max ||
      (!waiting_.empty() && waiting_bytes_ + bytes > setup_.waiting_bytes_max)) {
    reply({.status = CommandStatus::kOverloaded, .outcome = {}});
    return;
  }
  waiting_bytes_ += bytes;
  GroupBuilder group({});
  group.Add(command);
  const ForwardedCommand forwarded{
      .id = {.boot = setup_.boot, .number = ++numbers_}, .term = term, .group = group.Take()};
  waiting_[forwarded.id.number] = {
      .reply = std::move(reply), .term = term, .leader = leader, .bytes = bytes, .ticks = 0};
  setup_.peers.Send({.kind = PeerMessageKind::kForward, .to = leader, .bytes = Encode(forwarded)});
}

Forwarder::Reply Forwarder::Release(std::map<std::uint64_t, Waiting>::iterator& waiting) {
  Reply reply = std::move(waiting->second.reply);
  waiting_bytes_ -= waiting->second.bytes;
  waiting = waiting_.erase(waiting);
  return reply;
}

void Forwarder::Receive(NodeId from, std::string_view bytes, Term leading, const Submit& submit) {
  Result<ForwardedCommand> decoded = DecodeForwardedCommand(bytes);
  if (!decoded) {
    return;
  }
  const ForwardId id = decoded->id;
  if (leading == Term{} || decoded->term != leading) {
    if (const std::optional<CommandStatus> status = StatusOfLate(id, decoded->term)) {
      Answer(from, id, {.status = *status, .outcome = {}});
    }
    return;
  }
  if (taken_term_ != leading) {
    taken_term_ = leading;
    windows_.clear();
  }
  if (!Take(id)) {
    return;
  }
  // The callback keeps the command's views alive.
  const auto held = std::make_shared<const std::string>(std::move(decoded->group));
  submit(*OnlyCommand(*held),
         [this, from, id, held](const CommandReply& reply) { Answer(from, id, reply); });
}

// Returns false for a duplicate, or if there is no room for another window.
bool Forwarder::Take(const ForwardId& id) {
  if (!windows_.contains(id.boot) && windows_.size() >= kWindowsMax) {
    return false;
  }
  Window& window = windows_[id.boot];
  if (id.number < window.floor || !window.taken.insert(id.number).second) {
    return false;
  }
  if (window.taken.size() > kTakenMax) {
    window.floor = *window.taken.begin() + 1;
    window.taken.erase(window.taken.begin());
  }
  return true;
}

bool Forwarder::WasTaken(const ForwardId& id) const {
  const auto window = windows_.find(id.boot);
  return window != windows_.end() &&
         (id.number < window->second.floor || window->second.taken.contains(id.number));
}

// The status for a command whose term this node does not lead. It may be a delayed duplicate of one
// accepted earlier. Returns nothing if it is known to be, since the original gets the reply.
std::optional<CommandStatus> Forwarder::StatusOfLate(const ForwardId& id, Term term) const {
  if (term == taken_term_) {
    return WasTaken(id) ? std::nullopt : std::optional(CommandStatus::kNotLeader);
  }
  return term > std::max(taken_term_, setup_.born) ? CommandStatus::kNotLeader
                                                   : CommandStatus::kUnknown;
}

void Forwarder::Answer(NodeId to, const ForwardId& id, const CommandReply& reply) {
  setup_.peers.Send({.kind = PeerMessageKind::kForwardReply,
                     .to = to,
                     .bytes = Encode(ForwardedReply{.id = id, .reply = reply})});
}

void Forwarder::ReceiveReply(std::string_view bytes) {
  const Result<ForwardedReply> decoded = DecodeForwardedReply(bytes);
  if (!decoded) {
    return;
  }
  auto waiting = waiting_.find(decoded->id.number);
  if (decoded->id.boot == setup_.boot && waiting != waiting_.end()) {
    Release(waiting)(decoded->reply);
  }
}

void Forwarder::Hasten(Waiting& waiting) const {
  waiting.ticks = std::max(waiting.ticks, setup_.timeout_ticks - kGraceTicks);
}

void Forwarder::AbortPending(NodeId leader) {
  for (auto& [number, waiting] : waiting_) {
    if (waiting.leader == leader) {
      Hasten(waiting);
    }
  }
}

void Forwarder::AbortPendingBefore(Term term) {
  for (auto& [number, waiting] : waiting_) {
    if (waiting.term < term) {
      Hasten(waiting);
    }
  }
}

void Forwarder::Tick() {
  for (auto waiting = waiting_.begin(); waiting != waiting_.end();) {
    if (++waiting->second.ticks < setup_.timeout_ticks) {
      ++waiting;
      continue;
    }
    Release(waiting)({.status = CommandStatus::kUnknown, .outcome = {}});
  }
}

}  // namespace firn
