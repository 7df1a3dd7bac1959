// SPDX-License-Identifier: Apache-2.0
#include "simulation/balancer.h"

#include "base/coding.h"

namespace firn::simulation {
namespace {

// A tick is a step.
constexpr server::RelayOptions kRelayOptions{.whole_bytes_max = 24,
                                             .part_bytes = 256,
                                             .window_bytes = 1'024,
                                             .poll_ticks = 6,
                                             .pull_ticks = 8,
                                             .silence_ticks = 40};

}  // namespace

Balancer::Relay::Relay(const server::RelayLink& link, std::uint64_t boot)
    : caller(link, boot),
      owner(link, boot,
            {.admit = [](std::size_t) { return std::make_shared<int>(); },
             .serve =
                 [this](const server::RelayOwner::Ticket& ticket, std::string request) {
                   running.emplace_back(ticket, std::move(request));
                 },
             .refusal = {}}) {}

Balancer::Balancer(TestCluster& cluster, std::uint64_t seed) : cluster_(cluster), random_(seed) {
  cluster_.on_relay = [this](const TestReplica& node, NodeId from, std::string_view bytes) {
    const server::RelayMessage message = server::DecodeRelayMessage(bytes).value();
    RelayOf(node).caller.Receive(from, message);
    RelayOf(node).owner.Receive(from, message);
  };
}

Balancer::Relay& Balancer::RelayOf(const TestReplica& node) {
  const auto send = [&sender = cluster_.SenderOf(node.host())](const PeerMessage& message) {
    sender.Send(message);
  };
  return relays_.try_emplace(node.host(), server::RelayLink(send, kRelayOptions), random_.Next())
      .first->second;
}

std::shared_ptr<Balancer::Reply> Balancer::Read(TestReplica& entry, const TestReplica& owner,
                                                const std::shared_ptr<Handler>& snapshot,
                                                std::string_view request) {
  snapshots_[++last_token_] = snapshot;
  std::string bytes;
  PutVarint(bytes, last_token_);
  auto reply = std::make_shared<Reply>();
  const std::weak_ptr<Reply> slot = reply;
  const auto done = [slot](server::RelayEnding ending, std::string response) {
    if (const auto awaited = slot.lock()) {
      *awaited = {ending, std::move(response)};
    }
  };
  RelayOf(entry).caller.Call(owner.id(), bytes.append(request),
                             {.is_abandoned = [slot] { return slot.expired(); },
                              .reserve = [](std::size_t) { return true; },
                              .done = done});
  return reply;
}

void Balancer::Step() {
  std::erase_if(snapshots_, [](const auto& each) { return each.second.expired(); });
  for (auto& [host, relay] : relays_) {
    if (const TestReplica& node = cluster_.node(host.value); !node.is_up() || !node.can_run()) {
      continue;
    }
    relay.caller.Tick();
    relay.owner.Tick();
    if (!random_.OneIn(4)) {
      for (const auto& [ticket, request] : std::exchange(relay.running, {})) {
        relay.owner.Respond(ticket, Serve(request), nullptr);
      }
    }
  }
}

std::string Balancer::Serve(std::string_view request) const {
  Decoder in(request);
  const auto found = snapshots_.find(in.Varint());
  const auto handler = found == snapshots_.end() ? nullptr : found->second.lock();
  return handler == nullptr ? "" : (*handler)(in.rest());
}

}  // namespace firn::simulation
