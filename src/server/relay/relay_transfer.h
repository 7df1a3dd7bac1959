// SPDX-License-Identifier: Apache-2.0
//
// Moves a relayed request or response between two members. A short one travels whole. Of a longer
// one, the sender announces only the size. The receiver reserves memory, and then pulls it within a
// window. So the bytes on a link are bounded, and an append never waits behind many of them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "replica/types/peer_message.h"
#include "server/relay/relay_message.h"

namespace firn::server {

// Time is counted in ticks, so a member that was frozen does not blame its peers.
struct RelayOptions {
  std::size_t calls_max = 1'024;  // For each owner.
  std::size_t whole_bytes_max = std::size_t{16} << 10;
  std::size_t part_bytes = std::size_t{64} << 10;
  std::size_t window_bytes = std::size_t{2} << 20;  // For each peer, and each side of a call.
  std::uint64_t poll_ticks = 3;
  std::uint64_t pull_ticks = 10;  // Until a pull is repeated. Doubles while no part arrives.
  std::uint64_t silence_ticks = 30;
};

// A transfer whose memory is reserved.
class InboundTransfer {
 public:
  // `pull` has the type and the id of the messages that ask for parts.
  InboundTransfer(const RelayMessage& pull, std::size_t size) : pull_(pull), size_(size) {
    bytes_.reserve(size);
  }

  // Ignores all but the next part.
  void Add(const RelayMessage& message);
  bool is_complete() const { return bytes_.size() == size_; }
  std::size_t awaited_bytes() const { return pulled_ - bytes_.size(); }
  std::string TakeBytes() { return std::move(bytes_); }

 private:
  friend class RelayLink;

  RelayMessage pull_;
  std::size_t size_;
  std::string bytes_;
  std::size_t pulled_ = 0;  // The end of the last pull, and at least the size of `bytes_`.
  std::uint64_t idle_ticks_ = 0;
  unsigned repetitions_ = 0;
};

// What both sides of a call send.
class RelayLink {
 public:
  // Must not call back.
  using Sender = std::function<void(const PeerMessage&)>;

  RelayLink(Sender send, const RelayOptions& options) : send_(std::move(send)), options_(options) {}

  const RelayOptions& options() const { return options_; }

  void Send(NodeId to, const RelayMessage& message) const;
  // For these two, `head` has the type, the id and the run. Offer returns whether it sent all.
  bool Offer(NodeId to, RelayMessage head, std::string_view bytes) const;
  void SendParts(NodeId to, RelayMessage head, std::string_view bytes,
                 const RelayMessage& pull) const;
  // Takes all transfers from one peer, oldest first, and pulls as much as the window allows.
  void Pull(NodeId from, std::span<InboundTransfer* const> transfers) const;
  // Call at each tick.
  void RepeatPullIfDue(NodeId from, InboundTransfer& transfer) const;

 private:
  void SendPull(NodeId from, InboundTransfer& transfer) const;

  const Sender send_;
  const RelayOptions options_;
};

}  // namespace firn::server
