// SPDX-License-Identifier: Apache-2.0
// Requests and offers travel as a fetch of checkpoint 0, which earlier releases answer with "gone"
// (docs/internals/protocol/peer.md, "Checkpoints").
#include "replica/snapshot/store_repair.h"

#include <string>
#include <vector>

namespace firn {
namespace {

constexpr std::string_view kOfferContext = "Offer";
// The first request makes a member create its checkpoint, so it is asked a few times in a row.
constexpr std::uint64_t kRequestsPerMember = 3;
constexpr std::uint64_t kDamagedTimeout = 30;  // Election timeouts after a request.

}  // namespace

void StoreRepair::Ask(const Membership& membership, LogIndex index_min) {
  std::vector<NodeId> others = membership.AllMembers();
  std::erase(others, context_.config.id);
  if (ticks_ < next_request_ || others.empty()) {
    return;
  }
  next_request_ = ticks_ + context_.config.election_ticks;
  const NodeId to = others[requests_++ / kRequestsPerMember % others.size()];
  const FetchRequest request{.checkpoint = 0, .file = {}, .offset = index_min.value};
  context_.peers.Send({PeerMessageKind::kFetch, to, Encode(request)});
}

std::optional<RaftMessage> StoreRepair::OfferIn(NodeId from, const Chunk& chunk) const {
  if (chunk.request.checkpoint != 0) {
    return std::nullopt;
  }
  const std::optional<RaftMessage> message = DecodeRaftMessage(chunk.bytes);
  const bool is_valid = message && message->kind == RaftMessageKind::kSnapshot &&
                        IsOffer(*message) && message->from == from &&
                        message->to == context_.config.id;
  return is_valid ? message : std::nullopt;
}

bool StoreRepair::IsOffer(const RaftMessage& message) { return message.context == kOfferContext; }

std::optional<LogIndex> StoreRepair::Receive(NodeId from, const FetchRequest& request) {
  if (request.checkpoint != 0) {
    return std::nullopt;
  }
  asked_at_[from] = ticks_;
  return LogIndex{request.offset};
}

void StoreRepair::Offer(NodeId to, Term term, const StateSnapshot& snapshot) const {
  Chunk chunk;
  MessageWriter({.kind = RaftMessageKind::kSnapshot,
                 .to = to,
                 .from = context_.config.id,
                 .term = term,
                 .context = kOfferContext},
                chunk.bytes)
      .Finish(&snapshot);
  context_.peers.Send({PeerMessageKind::kChunk, to, Encode(chunk)});
}

bool StoreRepair::IsDamaged(NodeId peer) const {
  const auto asked = asked_at_.find(peer);
  return asked != asked_at_.end() &&
         ticks_ - asked->second < kDamagedTimeout * context_.config.election_ticks;
}

}  // namespace firn
