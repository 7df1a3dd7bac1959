// SPDX-License-Identifier: Apache-2.0
#include "server/relay/relay_transfer.h"

#include <algorithm>

namespace firn::server {

void InboundTransfer::Add(const RelayMessage& message) {
  if (message.part.empty() || message.offset != bytes_.size() ||
      message.part.size() > size_ - bytes_.size()) {
    return;
  }
  bytes_ += message.part;
  pulled_ = std::max(pulled_, bytes_.size());
  idle_ticks_ = 0;
  repetitions_ = 0;
}

// Signs of life must not wait behind data, or a busy link would look like a dead member.
void RelayLink::Send(NodeId to, const RelayMessage& message) const {
  send_({.kind = PeerMessageKind::kRelay,
         .to = to,
         .bytes = Encode(message),
         .is_urgent = message.part.empty()});
}

bool RelayLink::Offer(NodeId to, RelayMessage head, std::string_view bytes) const {
  const bool is_whole = bytes.size() <= options_.whole_bytes_max;
  head.size = bytes.size();
  head.part = is_whole ? bytes : std::string_view();
  Send(to, head);
  return is_whole;
}

void RelayLink::SendParts(NodeId to, RelayMessage head, std::string_view bytes,
                          const RelayMessage& pull) const {
  head.size = bytes.size();
  head.offset = std::min<std::uint64_t>(pull.offset, bytes.size());
  for (std::string_view rest = bytes.substr(head.offset, pull.size); !rest.empty();) {
    head.part = rest.substr(0, options_.part_bytes);
    Send(to, head);
    head.offset += head.part.size();
    rest.remove_prefix(head.part.size());
  }
}

// One transfer gets half of the window, so that a long or stalled one leaves room for others.
void RelayLink::Pull(NodeId from, std::span<InboundTransfer* const> transfers) const {
  std::size_t awaited = 0;
  for (const InboundTransfer* transfer : transfers) {
    awaited += transfer->awaited_bytes();
  }
  for (InboundTransfer* transfer : transfers) {
    if (transfer->awaited_bytes() > 0) {
      continue;
    }
    const std::size_t bytes =
        std::min(transfer->size_ - transfer->pulled_, options_.window_bytes / 2);
    awaited += bytes;
    if (awaited > options_.window_bytes) {
      return;  // Shorter transfers must not overtake it for ever.
    }
    transfer->pulled_ += bytes;
    SendPull(from, *transfer);
  }
}

void RelayLink::RepeatPullIfDue(NodeId from, InboundTransfer& transfer) const {
  constexpr unsigned kDoublingsMax = 3;
  if (transfer.awaited_bytes() > 0 && ++transfer.idle_ticks_ >= options_.pull_ticks
                                                                    << transfer.repetitions_) {
    transfer.repetitions_ = std::min(transfer.repetitions_ + 1, kDoublingsMax);
    SendPull(from, transfer);
  }
}

void RelayLink::SendPull(NodeId from, InboundTransfer& transfer) const {
  transfer.idle_ticks_ = 0;
  transfer.pull_.offset = transfer.bytes_.size();
  transfer.pull_.size = transfer.awaited_bytes();
  Send(from, transfer.pull_);
}

}  // namespace firn::server
