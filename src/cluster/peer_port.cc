// SPDX-License-Identifier: Apache-2.0
#include "cluster/peer_port.h"

#include <chrono>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"

namespace firn::cluster {
namespace {

constexpr std::chrono::seconds kPeerProbeTimeout{1};
constexpr std::chrono::seconds kPeerChangeTimeout{4};

std::string EncodeRequest(const PeerRequest& request) {
  std::string out;
  PutVarint(out, request.caller.cluster);
  PutVarint(out, request.caller.node.value);
  PutVarint(out, request.caller.directory);
  if (request.change) {
    PutLittle(out, static_cast<std::uint8_t>(request.change->kind));
    PutVarint(out, request.change->node.value);
    PutString(out, firn::Encode(request.change->member));
  }
  return out;
}

Result<PeerRequest> DecodePeerRequest(std::string_view bytes) {
  Decoder in(bytes);
  PeerRequest request{.caller = {in.Varint(), {in.Varint()}, in.Varint()}};
  if (in.ok() && !in.done()) {
    MembershipRequest& change = request.change.emplace();
    change.kind = static_cast<MembershipRequest::Kind>(in.Little<std::uint8_t>());
    change.node = {in.Varint()};
    FIRN_TRY_ASSIGN(change.member, DecodeMember(in.String()));
  }
  if (!in.ok() || !in.done()) {
    return MalformedMessage("peer request", bytes);
  }
  return request;
}

// Ignores trailing bytes, so that later releases can add fields.
Result<PeerReply> DecodePeerReply(std::string_view bytes) {
  Decoder in(bytes);
  PeerReply reply{in.Varint(), {in.Varint()}, in.Varint(), {in.Varint()}, {in.Varint()}};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const NodeId id{in.Varint()};
    FIRN_TRY_ASSIGN(reply.members[id], DecodeMember(in.String()));
  }
  reply.change.status = static_cast<CommandStatus>(in.Little<std::uint8_t>());
  reply.change.node = {in.Varint()};
  reply.change.reason = in.String();
  reply.change.error = static_cast<MembershipError>(in.Little<std::uint8_t>());
  reply.settings_hash = in.Varint();
  reply.defers_to = in.String();
  if (in.ok() && !in.done() && in.Little<std::uint8_t>() != 0) {
    reply.origin = {in.Varint(), in.Varint(), in.Varint(), in.Varint()};
  }
  if (in.ok() && !in.done()) {
    reply.summary = in.String();
  }
  if (in.ok() && !in.done()) {
    reply.provisional_list = in.String();
    reply.peer_address = in.String();
    reply.process = in.Varint();
    if (in.Little<std::uint8_t>() != 0) {
      reply.holder = {in.Varint(), std::string(in.String())};
    }
  }
  reply.has_archive_key = in.ok() && !in.done() && in.Little<std::uint8_t>() != 0;
  if (!in.ok()) {
    return MalformedMessage("peer reply", bytes);
  }
  return reply;
}

std::string EncodeReply(const PeerReply& reply) {
  std::string out;
  for (const std::uint64_t number : {reply.cluster, reply.node.value, reply.supported_level,
                                     reply.leader.value, reply.applied.value}) {
    PutVarint(out, number);
  }
  PutVarint(out, reply.members.size());
  for (const auto& [id, member] : reply.members) {
    PutVarint(out, id.value);
    PutString(out, firn::Encode(member));
  }
  PutLittle(out, static_cast<std::uint8_t>(reply.change.status));
  PutVarint(out, reply.change.node.value);
  PutString(out, reply.change.reason);
  PutLittle(out, static_cast<std::uint8_t>(reply.change.error));
  PutVarint(out, reply.settings_hash);
  PutString(out, reply.defers_to);
  out.push_back(reply.origin ? '\1' : '\0');
  if (const auto& origin = reply.origin) {
    for (const std::uint64_t number :
         {origin->cluster, origin->applied, origin->last_write, origin->revision}) {
      PutVarint(out, number);
    }
  }
  PutString(out, reply.summary);
  PutString(out, reply.provisional_list);
  PutString(out, reply.peer_address);
  PutVarint(out, reply.process);
  out.push_back(reply.holder ? '\1' : '\0');
  if (reply.holder) {
    PutVarint(out, reply.holder->process);
    PutString(out, reply.holder->address);
  }
  out.push_back(reply.has_archive_key ? '\1' : '\0');
  return out;
}

}  // namespace

// A connected member is called the way it was dialled.
Result<PeerReply> CallPeerPort(const ClusterSettings& config, const Call& call,
                               const PeerReach& reach, const std::atomic<bool>& is_cancelled) {
  const bool is_connected = !reach.address.empty();
  const bool has_tls = is_connected ? reach.has_tls : config.peer_port_has_tls;
  std::string failures;
  for (const std::string& address : is_connected ? std::vector{reach.address} : call.addresses) {
    const Result<std::string> bytes = CallPeer(
        address, has_tls ? config.peer_tls : net::TlsCredentials(), EncodeRequest(call.request),
        {call.request.change ? kPeerChangeTimeout : kPeerProbeTimeout, &is_cancelled});
    Result<PeerReply> reply = bytes ? DecodePeerReply(*bytes) : bytes.error();
    if (reply) {
      return reply;
    }
    failures += (failures.empty() ? "" : "; ") + reply.error().context;
  }
  return Error{ErrorCode::kIo, failures.empty() ? "the member has no peer address" : failures};
}

bool AnswerPeerCall(MembershipRunner& runner, const std::function<std::string()>& summary,
                    const PeerCall& call) {
  const Result<PeerRequest> request = DecodePeerRequest(call.request);
  if (request) {
    runner.Answer(*request, call.is_from, [summary, send = call.reply](PeerReply reply) {
      reply.summary = summary();
      send(EncodeReply(reply));
    });
  }
  return request.has_value();
}

Result<void> WaitingPeerPort::Open(PeerTransportConfig config, const action::OpenPort& port,
                                   MembershipRunner& runner) {
  PeerEvents events{
      .receive = [](NodeId, PeerMessageKind, const std::string&) {},
      .unreachable = [](NodeId) {},
      .claimed = [&runner](const MemberClaim& claim) { runner.NoteClaim(claim); },
      .tls_failed = [&runner](const std::string& with) { runner.NoteTlsFailure(with); }};
  if (port.reply) {
    events.call = [this](const PeerCall& call) {
      const MutexLock lock(mutex_);
      call.reply(reply_);
      return true;
    };
    const MutexLock lock(mutex_);
    reply_ = EncodeReply(*port.reply);
  }
  if (!transport_) {
    config.identity = port.identity;
    FIRN_TRY_ASSIGN(transport_, PeerTransport::Listen(std::move(config)));
    transport_->Start(std::move(events));
  }
  return {};
}

}  // namespace firn::cluster
